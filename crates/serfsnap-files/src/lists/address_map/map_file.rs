//! Reads old and new addresses from lines, tables and JSON.

use serde_json::Value;

use super::alignment::Positions;
use super::columns::{Columns, ambiguous};
use super::title::is_wording;
use super::{Map, WANTED, doubt, heading, is_address};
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
        positions: Positions::default(),
        maps: Vec::new(),
        place: String::new(),
        first_word: None,
        untitled: Untitled::default(),
    };
    let read = match list.json()? {
        Some(documents) => documents.iter().try_for_each(|document| reader.json(document)),
        None => reader.rows(list),
    };
    // Without a move after them, unknown titles may be a move themselves, such as `alpha,beta`.
    let read = read.and_then(|()| {
        if reader.maps.is_empty() { reader.refuse_ambiguous_titles() } else { Ok(()) }
    });
    read.map_err(|why| {
        let why = format!("{}: {why}", reader.place);
        if yaml::is_structured(list) { format!("{why}; {}", yaml::CONVERT) } else { why }
    })?;
    // A word among IP addresses is more often a remark than a host.
    let has_ips = reader.maps.iter().any(|map| map.new_name().is_none());
    let refusal = reader.first_word.filter(|_| has_ips).or(reader.untitled.refusal(has_ips));
    refusal.map_or(Ok(reader.maps), Err)
}

struct Reader {
    is_trusted: bool,
    cells: Cells,
    columns: Columns,
    /// The separator of the titles.
    separator: Option<Separator>,
    /// The positions of the titles, if spaces separate them.
    positions: Positions,
    maps: Vec<Map>,
    /// The current line or entry, for messages.
    place: String,
    /// The refusal of the first new host that has neither a number nor a domain.
    first_word: Option<String>,
    untitled: Untitled,
}

/// A line with cells.
pub(super) struct Row {
    pub(super) cells: Vec<String>,
    /// `None` for an arrow, such as `=`.
    pub(super) separator: Option<Separator>,
    /// Empty unless spaces separate the cells.
    positions: Positions,
}

/// What the rows without titles show about a third column, which takes the place of an empty cell.
///
/// An IP address in that column is refused anyway, so only a new host name can come from it.
#[derive(Default)]
struct Untitled {
    /// The largest number of cells in a row.
    widest: usize,
    /// The place and the number of cells of the shortest row with a new host name.
    named: Option<(String, usize)>,
}

impl Untitled {
    fn refusal(self, has_ips: bool) -> Option<String> {
        let (place, width) = self.named?;
        (self.widest > 2 && (width < self.widest || has_ips)).then(|| {
            format!(
                "{place}: the new address may be missing, and the host name be of a later column; separate the cells \
                 with commas, or give the columns the titles `old` and `new`"
            )
        })
    }
}

impl Reader {
    fn rows(&mut self, list: &List) -> Result<(), String> {
        // A row that cannot be split ends the search, and is reported below.
        let rows = list.rows().map_while(|(line, raw)| Some((line, self.row(raw).ok()?)));
        let titles = heading::line_of_titles(rows.filter_map(|(line, row)| Some((line, row?))));
        for (line, raw) in list.rows().skip_while(|(line, _)| Some(*line) < titles) {
            self.place = format!("line {line}");
            let Some(row) = self.row(raw)? else { continue };
            if Some(line) == titles || Columns::are_titles(&row.cells) {
                (self.separator, self.positions) = (row.separator, row.positions);
                self.columns = Columns::titled(row.cells)?;
            } else {
                self.take(&row).map_err(|why| with_cause(why, raw))?;
            }
        }
        Ok(())
    }

    /// Splits a line, unless it has only a comment or a rule.
    fn row(&mut self, raw: &[u8]) -> Result<Option<Row>, String> {
        let row = &visible(raw);
        let text = String::from_utf8_lossy(without_comment(row.as_bytes()));
        if is_layout(&text) {
            return Ok(None);
        }
        let is_pair = |arrow: &&str| {
            let old = text.split_once(*arrow).map(|(old, _)| old.as_bytes());
            old.is_some_and(|old| Separator::of(old) == Separator::Space)
        };
        let Some(arrow) = ["=>", "=", "->", "\u{2192}"].into_iter().find(is_pair) else {
            // Tabs before the text are empty cells.
            return self
                .split(&row[..row.len() - row.trim_ascii_start().len() + text.len()])
                .map(Some);
        };
        let cells = text.split(arrow).map(|side| unquoted(side).to_owned()).collect();
        Ok(Some(Row { cells, separator: None, positions: Positions::default() }))
    }

    fn split(&mut self, row: &str) -> Result<Row, String> {
        let separator = match self.separator {
            Some(known @ Separator::Delimiter(byte)) if row.as_bytes().contains(&byte) => known,
            _ => Separator::of(row.as_bytes()),
        };
        let mut cells = self.cells.split(row.as_bytes(), separator)?;
        let has_pair =
            |cell: &Vec<u8>| cell.contains(&b' ') && visible(cell).split(' ').any(is_address);
        if separator == Separator::Gap
            && cells.len() != self.columns.titles.len()
            && cells.iter().any(has_pair)
        {
            cells = self.cells.split(row.as_bytes(), Separator::Space)?;
        }
        let mut cells: Vec<_> =
            cells.iter().map(|cell| unquoted(&visible(cell)).to_owned()).collect();
        // Without titles, tabs before a row only indent it.
        if separator == Separator::Delimiter(b'\t')
            && !self.columns.is_titled
            && !Columns::are_titles(&cells)
        {
            cells.drain(..cells.iter().take_while(|cell| cell.is_empty()).count());
        }
        let positions = match separator {
            Separator::Delimiter(_) => Positions::default(),
            Separator::Gap | Separator::Space => Positions::new(row, &cells),
        };
        Ok(Row { cells, separator: Some(separator), positions })
    }

    /// Takes the move of a row.
    fn take(&mut self, Row { cells, separator, positions }: &Row) -> Result<(), String> {
        // The order of `planned,current` is not that of `old,new`. An arrow shows its direction itself.
        let Some(separator) = separator else { return self.entry(cells) };
        self.refuse_ambiguous_titles()?;
        match separator {
            Separator::Delimiter(b'\t') => self.columns.refuse_padding(cells)?,
            Separator::Delimiter(_) => return self.entry(cells),
            _ => self.columns.refuse_shift(cells, positions, &self.positions)?,
        }
        self.entry(cells)?;
        if self.columns.titles.is_empty() {
            let Untitled { widest, named } = &mut self.untitled;
            *widest = cells.len().max(*widest);
            let has_name = self.maps.last().is_some_and(|map| map.new_name().is_some());
            if has_name && named.as_ref().is_none_or(|(_, width)| cells.len() < *width) {
                *named = Some((self.place.clone(), cells.len()));
            }
        }
        Ok(())
    }

    fn refuse_ambiguous_titles(&self) -> Result<(), String> {
        if self.columns.is_ambiguous { Err(ambiguous(self.columns.titles.iter())) } else { Ok(()) }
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
        self.columns.refuse_second_pair(cells)?;
        let map = Map::new(&old, &new)?;
        self.columns.refuse_unused_port(cells)?;
        if !self.is_trusted {
            map.refuse_placeholder()?;
        }
        let lacks_domain = |name: &&str| !name.trim_end_matches('.').contains('.');
        if let Some(name) = map.new_name().filter(lacks_domain).filter(|_| !self.is_trusted) {
            if is_address(&old) && !has_hosts && !titles.is_empty() {
                return Err(format!("`{name}` may not be a host: {}", ambiguous(titles.iter())));
            }
            if is_address(&old) && !has_hosts && others.next().is_some() {
                return Err(doubt(&new, "is in one of several columns without titles"));
            }
            if self.first_word.is_none() && name != "localhost" && is_wording(&new) {
                let why = doubt(&new, "is a word among IP addresses");
                self.first_word = Some(format!("{}: {why}", self.place));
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
