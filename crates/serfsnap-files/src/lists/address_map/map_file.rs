//! Reads old and new addresses from lines, tables and JSON.

use std::net::{IpAddr, SocketAddr};

use serde_json::Value;

use super::columns::{Columns, ambiguous, is_wording};
use crate::lists::address_map::{Map, WANTED, doubt};
use crate::lists::cells::{Cells, Separator, is_layout};
use crate::lists::encoding::with_cause;
use crate::lists::list::{List, without_comment};
use crate::lists::pasted::{unquoted, visible};
use crate::lists::yaml;
use crate::output::escape::shown_start;

/// Parses a list. Unless it `is_trusted`, a new host name is refused if it may be something else.
pub(super) fn parse(list: &List, is_trusted: bool) -> Result<Vec<Map>, String> {
    let mut reader = Reader {
        is_trusted,
        cells: Cells::default(),
        columns: Columns::UNTITLED,
        separator: None,
        maps: Vec::new(),
        place: String::new(),
        first_word: None,
        heading: None,
    };
    let read = match list.json()? {
        Some(documents) => documents.iter().try_for_each(|document| reader.json(document)),
        None => list.rows().try_for_each(|(number, row)| {
            reader.place = format!("line {number}");
            reader.row(row)
        }),
    };
    // Without a move after them, unknown titles may be a move themselves, such as `alpha,beta`.
    let read = read.and_then(|()| {
        if reader.maps.is_empty() { reader.refuse_ambiguous_titles() } else { Ok(()) }
    });
    let read = read.map_err(|why| format!("{}: {why}", reader.place));
    reader.heading.map_or(read, Err).map_err(|why| {
        if yaml::is_structured(list) { format!("{why}; {}", yaml::CONVERT) } else { why }
    })?;
    // A word among IP addresses is more often a remark than a host.
    let has_ips = reader.maps.iter().any(|map| map.new_name().is_none());
    reader.first_word.filter(|_| has_ips).map_or(Ok(reader.maps), Err)
}

struct Reader {
    is_trusted: bool,
    cells: Cells,
    columns: Columns,
    /// The separator of the titles.
    separator: Option<Separator>,
    maps: Vec<Map>,
    /// The current line or entry, for messages.
    place: String,
    /// The refusal of the first new host that has only letters.
    first_word: Option<String>,
    /// The refusal of the first line that may be a heading. Titles before the first move withdraw it.
    heading: Option<String>,
}

impl Reader {
    fn row(&mut self, raw: &[u8]) -> Result<(), String> {
        let row = &visible(raw);
        let text = String::from_utf8_lossy(without_comment(row.as_bytes()));
        if is_layout(&text) {
            return Ok(());
        }
        let is_pair = |arrow: &&str| {
            let old = text.split_once(*arrow).map(|(old, _)| old.as_bytes());
            old.is_some_and(|old| Separator::of(old) == Separator::Space)
        };
        let arrow = ["=>", "=", "->", "\u{2192}"].into_iter().find(is_pair);
        let cells = match arrow {
            Some(arrow) => text.split(arrow).map(|side| unquoted(side).to_owned()).collect(),
            // Tabs before the text are empty cells.
            None => self.split(&row[..row.len() - row.trim_ascii_start().len() + text.len()])?,
        };
        let may_be_titles = self.maps.is_empty() && !self.columns.is_titled && arrow.is_none();
        let are_titles = !cells.iter().any(|cell| is_address(cell))
            && (Columns::are_titles(&cells)
                || (may_be_titles && cells.len() > 1 && cells.iter().all(|cell| is_wording(cell))));
        if !are_titles {
            // The order of `planned,current` is not that of `old,new`. An arrow shows its direction itself.
            let directed = if arrow.is_some() { Ok(()) } else { self.refuse_ambiguous_titles() };
            let entry = directed.and_then(|()| self.entry(&cells));
            return match entry {
                Err(why) if may_be_titles && may_be_heading(&text, &cells) => {
                    let why = with_cause(why, raw);
                    self.heading.get_or_insert_with(|| format!("{}: {why}", self.place));
                    Ok(())
                }
                entry => entry.map_err(|why| with_cause(why, raw)),
            };
        }
        if self.maps.is_empty() {
            self.heading = None;
        }
        self.separator = Some(Separator::of(text.as_bytes()));
        self.columns = Columns::titled(cells)?;
        Ok(())
    }

    fn refuse_ambiguous_titles(&self) -> Result<(), String> {
        if self.columns.is_ambiguous { Err(ambiguous(self.columns.titles.iter())) } else { Ok(()) }
    }

    fn split(&mut self, row: &str) -> Result<Vec<String>, String> {
        let separator = match self.separator {
            Some(known @ Separator::Delimiter(byte)) if row.as_bytes().contains(&byte) => known,
            _ => Separator::of(row.as_bytes()),
        };
        let mut cells = self.cells.split(row.as_bytes(), separator)?;
        let has_address = || row.split(' ').any(is_address);
        if separator == Separator::Gap && cells.len() != self.columns.titles.len() && has_address()
        {
            cells = self.cells.split(row.as_bytes(), Separator::Space)?;
        }
        let mut cells: Vec<_> =
            cells.iter().map(|cell| unquoted(&visible(cell)).to_owned()).collect();
        let is_aligned = !matches!(separator, Separator::Delimiter(_));
        if is_aligned && self.columns.may_shift() && cells.len() < self.columns.titles.len() {
            return Err(
                "the row has fewer cells than there are titles; separate the cells with commas"
                    .to_owned(),
            );
        }
        // Without titles, tabs before a row only indent it.
        if separator == Separator::Delimiter(b'\t')
            && !self.columns.is_titled
            && !Columns::are_titles(&cells)
        {
            cells.drain(..cells.iter().take_while(|cell| cell.is_empty()).count());
        }
        Ok(cells)
    }

    fn entry(&mut self, cells: &[String]) -> Result<(), String> {
        let Columns { titles, is_titled, has_hosts, .. } = &self.columns;
        let [old, new] = self.columns.choose(cells)?;
        let mut others = cells.iter().skip(2).filter(|cell| !cell.is_empty());
        if !is_titled
            && let Some(third) = others.clone().find(|cell| cell.contains(':') || is_address(cell))
        {
            let advice = if titles.is_empty() {
                "name the columns `old` and `new`, or remove the others".to_owned()
            } else {
                ambiguous(titles.iter())
            };
            return Err(format!(
                "`{}` is a third address; {advice}",
                shown_start(third.as_bytes())
            ));
        }
        let map = Map::new(&old, &new)?;
        if let Some(name) = map.new_name().filter(|name| !self.is_trusted && !name.contains('.')) {
            map.refuse_placeholder()?;
            if is_address(&old) && !has_hosts && !titles.is_empty() {
                return Err(format!("`{name}` may not be a host: {}", ambiguous(titles.iter())));
            }
            if is_address(&old) && !has_hosts && others.next().is_some() {
                return Err(doubt(&new, "is in one of several columns without titles"));
            }
            if self.first_word.is_none()
                && name != "localhost"
                && new.chars().all(char::is_alphabetic)
            {
                self.first_word = Some(format!(
                    "{}: {}",
                    self.place,
                    doubt(&new, "is a word among IP addresses")
                ));
            }
        }
        self.maps.push(map);
        Ok(())
    }

    /// Takes `{"OLD": "NEW"}`, an object whose keys are titles, `["OLD", "NEW"]`, or an array of those.
    fn json(&mut self, value: &Value) -> Result<(), String> {
        let cell = |value: &Value| match value {
            Value::String(text) => text.trim().to_owned(),
            Value::Null => String::new(),
            other => other.to_string(),
        };
        self.place = format!("entry {}", self.maps.len() + 1);
        self.columns = Columns::UNTITLED;
        match value {
            Value::Array(row) if row.first().is_some_and(Value::is_string) => {
                self.entry(&row.iter().map(cell).collect::<Vec<_>>())
            }
            Value::Array(values) => values.iter().try_for_each(|value| self.json(value)),
            Value::Object(fields) if fields.keys().any(|key| is_wording(key)) => {
                self.columns = Columns::titled(fields.keys().cloned().collect())?;
                // Fields have no order, so only their titles can choose them.
                if !self.columns.is_titled {
                    return Err(ambiguous(fields.keys()));
                }
                self.entry(&fields.values().map(cell).collect::<Vec<_>>())
            }
            Value::Object(pairs) => pairs.iter().try_for_each(|(old, new)| {
                self.place = format!("entry `{}`", shown_start(old.as_bytes()));
                self.entry(&[old.clone(), cell(new)])
            }),
            _ => Err(WANTED.to_owned()),
        }
    }
}

/// Returns whether a row that is no move may be a heading above a table: one cell or some words, without an address.
fn may_be_heading(text: &str, cells: &[String]) -> bool {
    let is_text = cells.iter().filter(|cell| !cell.is_empty()).count() == 1
        || !matches!(Separator::of(text.as_bytes()), Separator::Delimiter(_));
    is_text && !cells.iter().flat_map(|cell| cell.split(' ')).any(is_address)
}

/// Returns whether a cell is an IP address, perhaps with a port or the length of a prefix.
fn is_address(cell: &str) -> bool {
    let ip = cell.split(['/', '%']).next().unwrap_or(cell).trim_matches(['[', ']']);
    ip.parse::<IpAddr>().is_ok() || cell.parse::<SocketAddr>().is_ok()
}
