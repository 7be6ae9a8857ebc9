//! Finds the entries in a list of names: in lines, tables and JSON.

use agent_client::members::Status;
use serde_json::{Map, Value};

use super::nodes::Nodes;
use crate::lists::cells::{Cells, Separator, is_layout};
use crate::lists::encoding::SAVE_AS_UTF_8;
use crate::lists::list::{List, without_comment};
use crate::lists::members::table::{self, Titles};
use crate::lists::pasted::{Remarks, is_prompt, unquoted, visible, visible_bytes};
use crate::output::cell::restored;
use crate::output::escape::shown_start;

/// The titles of a column of names, in lower case and without spaces or other marks.
const TITLES: [&str; 4] = ["name", "node", "nodename", "hostname"];
/// The fields of a JSON object that have a list.
const LISTS: [&str; 5] = ["members", "nodes", "names", "hosts", "agents"];

/// A part of a list.
#[derive(Clone, Copy)]
pub(super) enum Entry<'a> {
    /// The name of a node, as the snapshot spells it.
    Node(&'a [u8]),
    /// Text in the place of a name that no node has.
    Unknown(&'a [u8]),
    /// Text that was not read as a name, such as the other columns in the row of an unknown one.
    Skipped(&'a [u8]),
    /// A line that was split into several entries.
    Split(&'a [u8]),
}

type Outcome<T = ()> = Result<T, String>;

/// Calls `each` with all entries, up to the first error, to which the line is added.
pub(super) fn for_each(
    list: &List,
    nodes: &Nodes<'_>,
    each: impl FnMut(Entry<'_>) -> Outcome,
) -> Outcome {
    let mut reader =
        Reader { nodes, each, cells: Cells::default(), remarks: Remarks::default(), section: None };
    let begins_with_node = list.rows().next().is_some_and(|(_, row)| nodes.has(row));
    if !begins_with_node && let Some(documents) = list.json()? {
        return documents.iter().try_for_each(|document| reader.json(document));
    }
    let mut table = None;
    list.rows().try_for_each(|(number, row)| {
        reader.row(row, &mut table).map_err(|why| format!("line {number}: {why}"))
    })
}

struct Reader<'a, F> {
    nodes: &'a Nodes<'a>,
    each: F,
    cells: Cells,
    remarks: Remarks,
    /// `None` until a title shows that the list is an inventory.
    section: Option<Section>,
}

struct Table {
    separator: Separator,
    width: usize,
    /// The places and titles of the columns that may have the names.
    names: Vec<(usize, String)>,
}

impl<F: FnMut(Entry<'_>) -> Outcome> Reader<'_, F> {
    fn row(&mut self, row: &[u8], table: &mut Option<Table>) -> Outcome {
        if self.nodes.has(row) {
            return (self.each)(Entry::Node(row));
        }
        let cleaned = visible_bytes(row);
        let whole = String::from_utf8_lossy(&cleaned);
        let bytes = without_comment(&cleaned);
        let text = String::from_utf8_lossy(bytes);
        if let Some(node) = self.nodes.find(bytes)? {
            return (self.each)(Entry::Node(node));
        }
        if self.remarks.is_remark(&whole) {
            return Ok(());
        }
        let title = Section::of_title(&text);
        self.section = title.or(self.section);
        let is_no_host = match self.section {
            // An inventory also has comments of this form.
            Some(_) if text.starts_with(';') => return Ok(()),
            _ if title.is_some() => true,
            Some(Section::Variables) => text.contains('='),
            Some(Section::Groups) => is_group(&text),
            Some(Section::Hosts) | None => false,
        };
        if !text.is_empty() && (is_layout(&text) || is_prompt(&whole) || is_no_host) {
            return (self.each)(Entry::Skipped(whole.as_bytes()));
        }
        if let Some(table) = table.as_ref().filter(|table| table.separator != Separator::Gap) {
            return self.table_row(row, table);
        }
        if let Some(member) = table::row(bytes, &Titles::default()) {
            // `echo $(serf members)` joins all rows into one line.
            let states = text.split_whitespace().map(Status::parse);
            let is_joined = states.filter(|status| !matches!(status, Status::Other(_))).count() > 1;
            return if is_joined { self.line(bytes) } else { self.name(&member.name).map(drop) };
        }
        if text.is_empty() {
            return Ok(());
        }
        if let Some(titled) = self.titles(&whole)? {
            *table = Some(titled).filter(|table| table.width > 1);
            return (self.each)(Entry::Skipped(text.as_bytes()));
        }
        match table {
            Some(table) => self.table_row(bytes, table),
            None => self.line(bytes),
        }
    }

    /// Returns the table that begins with this row, if it has the title of names and no node.
    fn titles(&mut self, row: &str) -> Outcome<Option<Table>> {
        let separator = match Separator::of(row.as_bytes()) {
            // Words with single spaces are one title, or a sentence.
            Separator::Space => Separator::Gap,
            separator => separator,
        };
        let cells = self.cells.split(row.as_bytes(), separator)?;
        let titles = cells.iter().map(|cell| visible(without_comment(cell))).enumerate();
        let names: Vec<_> = titles.filter(|(_, title)| is_title(title)).collect();
        let is_table =
            !names.is_empty() && !cells.iter().any(|cell| self.nodes.has(cell.trim_ascii()));
        Ok(is_table.then_some(Table { separator, width: cells.len(), names }))
    }

    fn table_row(&mut self, row: &[u8], table: &Table) -> Outcome {
        let cells = restored(self.cells.split(row, table.separator)?, table.names[0].0);
        let is_node = |cell: &[u8]| self.nodes.has(cell) || self.nodes.has(cell.trim_ascii());
        let names = table.names.iter().filter_map(|(at, title)| {
            let cell = cells.get(*at)?;
            Some((&**title, if is_node(cell) { cell } else { without_comment(cell) }))
        });
        let names: Vec<_> = names.collect();
        // A row that begins like a comment may have a number, such as `#1`, before its name.
        let may_match = |(_, name): &(_, &[u8])| self.nodes.find(name) != Ok(None);
        if names.is_empty() || (without_comment(row).is_empty() && !names.iter().any(may_match)) {
            return self.line(&visible_bytes(without_comment(row)));
        }
        // In an irregular row, another cell may have the name, or the rows after a stray quote.
        if !self.columns(&names)? || cells.len() != table.width || row.contains(&b'\n') {
            let others = cells.iter().enumerate().filter(|(at, _)| *at != table.names[0].0);
            for (_, cell) in others {
                (self.each)(Entry::Skipped(cell))?;
            }
        }
        Ok(())
    }

    /// Takes the first of some titled cells, unless another one names another node. Returns whether it is a node.
    fn columns(&mut self, names: &[(&str, &[u8])]) -> Outcome<bool> {
        let Some(((title, name), others)) = names.split_first() else { return Ok(false) };
        for (other_title, other) in others {
            let node = self.nodes.find(other)?;
            if node.is_some() && node != self.nodes.find(name)? {
                let [one, other] = [title, other_title].map(|title| shown_start(title.as_bytes()));
                return Err(format!(
                    "both `{one}` and `{other}` may have the names; rename or remove one of these columns"
                ));
            }
        }
        self.name(name)
    }

    /// Takes a line that is not in a table.
    fn line(&mut self, line: &[u8]) -> Outcome {
        let line = line.strip_prefix(b"- ").unwrap_or(line);
        let cells = match Separator::of(line) {
            separator @ Separator::Delimiter(_) => self.cells.split(line, separator)?,
            _ => vec![line.to_vec()],
        };
        for cell in cells {
            if let Some(node) = self.nodes.find(&cell)? {
                (self.each)(Entry::Node(node))?;
                continue;
            }
            for part in cell.split(|byte| b",;\t\n".contains(byte)) {
                self.words(part)?;
            }
        }
        (self.each)(Entry::Split(line))
    }

    fn words(&mut self, text: &[u8]) -> Outcome {
        if let Some(node) = self.nodes.find(text)? {
            return (self.each)(Entry::Node(node));
        }
        let words = self.cells.split(text, Separator::Space)?;
        let mut has_node = false;
        for (at, word) in words.iter().enumerate() {
            // An inventory of Ansible has variables after the name.
            let is_variable = at > 0 && word.contains(&b'=') && !self.nodes.has(word);
            if is_variable {
                (self.each)(Entry::Skipped(word))?;
            } else {
                has_node |= self.name(word)?;
            }
        }
        // The words may be one name with a space instead of a hyphen.
        if has_node || words.len() < 2 { Ok(()) } else { (self.each)(Entry::Skipped(text)) }
    }

    /// Takes a single name, and returns whether a node has it.
    fn name(&mut self, name: &[u8]) -> Outcome<bool> {
        if let Some(node) = self.nodes.find(name)? {
            return (self.each)(Entry::Node(node)).map(|()| true);
        }
        if str::from_utf8(name).is_err() {
            let name = shown_start(name);
            return Err(format!(
                "`{name}` is not UTF-8, and no node has these bytes; {SAVE_AS_UTF_8}"
            ));
        }
        match unquoted(&visible(name)) {
            "" => Ok(false),
            name => (self.each)(Entry::Unknown(name.as_bytes())).map(|()| false),
        }
    }

    fn json(&mut self, value: &Value) -> Outcome {
        match value {
            Value::String(name) => self.name(name.as_bytes()).map(drop),
            Value::Number(name) => self.name(name.to_string().as_bytes()).map(drop),
            Value::Array(values) => values.iter().try_for_each(|value| self.json(value)),
            Value::Object(fields) => self.object(fields),
            _ => Err(format!("the JSON has `{value}` instead of a name; create the list again")),
        }
    }

    fn object(&mut self, fields: &Map<String, Value>) -> Outcome {
        let is_list = |key: &str| LISTS.iter().any(|list| key.eq_ignore_ascii_case(list));
        let names = fields.iter().filter(|(key, _)| is_title(key));
        let names = names.filter_map(|(key, name)| Some((&**key, name.as_str()?.as_bytes())));
        let names: Vec<_> = names.collect();
        if names.is_empty() && !fields.keys().any(|key| is_list(key)) {
            return Err(
                "a JSON object has neither `name` nor `members`; use an array of names".to_owned()
            );
        }
        let is_node = self.columns(&names)?;
        fields.iter().try_for_each(|(key, value)| match value {
            _ if is_list(key) => self.json(value),
            Value::Array(_) => (self.each)(Entry::Skipped(value.to_string().as_bytes())),
            _ if is_node => Ok(()),
            _ => (self.each)(Entry::Skipped(value.to_string().as_bytes())),
        })
    }
}

fn is_title(cell: &str) -> bool {
    TITLES.contains(&&*unquoted(cell).replace([' ', '_', '-'], "").to_ascii_lowercase())
}

/// What the lines below a title in an inventory of Ansible are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Section {
    /// `[web]`
    Hosts,
    /// `[all:vars]`
    Variables,
    /// `[cluster:children]`, with the names of other groups.
    Groups,
}

impl Section {
    fn of_title(line: &str) -> Option<Self> {
        let title = line.strip_prefix('[')?.strip_suffix(']')?;
        let (group, section) = match title.split_once(':') {
            None => (title, Self::Hosts),
            Some((group, "vars")) => (group, Self::Variables),
            Some((group, "children")) => (group, Self::Groups),
            Some(_) => return None,
        };
        is_group(group).then_some(section)
    }
}

fn is_group(name: &str) -> bool {
    name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
}
