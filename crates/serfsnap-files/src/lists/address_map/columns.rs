//! Finds the columns of old and new addresses by their titles.

use std::net::Ipv6Addr;

use super::alignment::Positions;
use super::title::{Kind, Title, is_wording};
use super::{Map, WANTED, is_address};
use crate::output::escape::shown_start;

const FEWER_CELLS: &str =
    "the row has fewer cells than there are titles; separate the cells with commas";

/// The columns of a table. Each pair has the old side first.
pub(super) struct Columns {
    hosts: [usize; 2],
    ports: [Option<usize>; 2],
    /// Empty if the table has none.
    pub titles: Vec<String>,
    meanings: Vec<Title>,
    /// Whether the titles have chosen the columns. Otherwise they are the first two.
    pub(super) is_titled: bool,
    /// Whether there are titles, but none says which side is old or new.
    pub(super) is_ambiguous: bool,
    /// Whether the title of the new side says that it has addresses or hosts.
    pub(super) has_hosts: bool,
}

impl Columns {
    pub(super) const UNTITLED: Self = Self {
        hosts: [0, 1],
        ports: [None; 2],
        titles: Vec::new(),
        meanings: Vec::new(),
        is_titled: false,
        is_ambiguous: false,
        has_hosts: false,
    };

    /// Returns whether these cells name the old and the new addresses, and so are not hosts such as `old-1`.
    pub(super) fn are_titles(cells: &[String]) -> bool {
        let titles = cells.iter().filter(|cell| is_wording(cell));
        let meanings: Vec<_> = titles.map(|title| Title::new(title)).collect();
        let has = |side| meanings.iter().any(|title| title.side == Some(side) && title.has_hosts());
        has(0) && has(1) && !cells.iter().any(|cell| is_address(cell))
    }

    /// Chooses the columns, and refuses titles that allow several choices.
    pub(super) fn titled(titles: Vec<String>) -> Result<Self, String> {
        let meanings: Vec<_> = titles.iter().map(|title| Title::new(title)).collect();
        let find = |side: Option<usize>, kinds: &[Kind]| {
            let of = |kind: &Kind| {
                let fits = |at: &usize| meanings[*at].side == side && meanings[*at].kind == *kind;
                (0..titles.len()).filter(fits).collect::<Vec<_>>()
            };
            match kinds.iter().map(of).find(|found| !found.is_empty()).as_deref() {
                None => Ok(None),
                Some([at]) => Ok(Some(*at)),
                Some(_) => {
                    let sided = titles.iter().zip(&meanings).filter(|(_, it)| it.side.is_some());
                    Err(ambiguous(sided.map(|(title, _)| title)))
                }
            }
        };
        let host = |side| find(Some(side), &[Kind::Address, Kind::Host, Kind::Other]);
        let ports = [find(Some(0), &[Kind::Port])?, find(Some(1), &[Kind::Port])?];
        let sides = (host(0)?, host(1)?);
        let (hosts, is_titled) = match sides {
            (Some(old), Some(new)) => ([old, new], true),
            (None | Some(0), None | Some(1)) => ([0, 1], false),
            _ => return Err(ambiguous(titles.iter())),
        };
        let has_hosts = meanings.get(hosts[1]).is_some_and(Title::has_hosts);
        let is_ambiguous = sides == (None, None);
        let columns = Self { hosts, ports, titles, meanings, is_titled, is_ambiguous, has_hosts };
        if !is_ambiguous && columns.may_be_of_something_else() {
            return Err(ambiguous(columns.titles.iter()));
        }
        Ok(columns)
    }

    /// Returns whether a chosen column may have other addresses or ports than those of the agents.
    fn may_be_of_something_else(&self) -> bool {
        let [Some(old), Some(new)] = self.hosts.map(|at| self.meanings.get(at)) else {
            return false;
        };
        let has = |side: bool, fits: fn(&Title) -> bool| {
            self.meanings.iter().any(|title| title.side.is_some() == side && fits(title))
        };
        let mut ports = self.ports.iter().flatten().map(|at| &self.meanings[*at]);
        // In `old_name,ip,new_ip`, the addresses are not in the column that is called old.
        (self.is_titled
            && [old.kind, new.kind].contains(&Kind::Other)
            && has(false, |title| title.kind == Kind::Address))
            // `old wan ip` goes with `new wan ip`, but `old ip` not with `new gateway ip`.
            || !new.qualifiers.is_subset(&old.qualifiers)
            || (self.is_titled && old.qualifiers != new.qualifiers)
            // In `old server,new server,old gateway ip,new gateway ip`, either pair may be meant.
            || (!new.qualifiers.is_empty()
                && has(true, |title| title.kind != Kind::Port && title.qualifiers.is_empty()))
            || ports.any(|port| !port.qualifiers.is_subset(&new.qualifiers))
    }

    /// Returns the number of columns up to the last one that is read.
    fn read_width(&self) -> usize {
        self.hosts.iter().chain(self.ports.iter().flatten()).max().map_or(0, |last| last + 1)
    }

    /// Refuses a row with spaces between its cells if a cell may have taken the place of an empty one.
    pub(super) fn refuse_shift(
        &self,
        cells: &[String],
        row: &Positions,
        titles: &Positions,
    ) -> Result<(), String> {
        if cells.len() < 2 {
            return Err(WANTED.to_owned());
        }
        let width = self.read_width();
        if let Some(empty) = row.first_empty(titles, width) {
            let title = shown_start(self.titles[empty].as_bytes());
            return Err(format!(
                "the cell below `{title}` looks empty; fill it in, or remove the row, or separate the cells with commas"
            ));
        }
        let lacks_only_remarks = self.meanings.iter().skip(width).all(Title::is_remark)
            && cells.len() == width
            && self.hosts.iter().all(|at| is_address(&cells[*at]));
        if cells.len() >= self.titles.len()
            || lacks_only_remarks
            || row.are_below(titles, width.min(cells.len()))
        {
            return Ok(());
        }
        Err(FEWER_CELLS.to_owned())
    }

    /// Refuses a row if the titles have more tabs between them, which then only align the columns.
    pub(super) fn refuse_padding(&self, cells: &[String]) -> Result<(), String> {
        let titles = self.titles.iter().take(self.read_width());
        let is_padded = titles.skip_while(|title| title.is_empty()).any(String::is_empty);
        if is_padded && cells.len() < self.titles.len() {
            Err(FEWER_CELLS.to_owned())
        } else {
            Ok(())
        }
    }

    /// Refuses a number that may be a port, but is in no column of old or new ports.
    pub(super) fn refuse_unused_port(&self, cells: &[String]) -> Result<(), String> {
        let is_port = |(at, cell): &(usize, &String)| {
            !self.hosts.contains(at)
                && !self.ports.contains(&Some(*at))
                && self.meanings.get(*at).is_none_or(|title| title.may_have_ports)
                // Spreadsheets number their rows in a first column without a title.
                && (self.hosts.iter().any(|host| host < at) || self.titles.get(*at).is_some_and(|title| !title.is_empty()))
                && cell.split(['/', '.']).next().is_some_and(|port| port.parse::<u16>().is_ok())
                && !is_address(cell)
        };
        cells.iter().enumerate().find(is_port).map_or(Ok(()), |(_, port)| {
            Err(format!(
                "`{}` may be an old or a new port; use the titles `old`, `old_port`, `new` and `new_port`, or remove its column",
                shown_start(port.as_bytes())
            ))
        })
    }

    /// Refuses a row with a second pair of addresses, because titles are too weak to choose between two pairs.
    ///
    /// Beside titles such as `old ip` and `new ip`, a column such as `gateway` or `netmask` belongs to no pair.
    pub(super) fn refuse_second_pair(&self, cells: &[String]) -> Result<(), String> {
        let is_plain =
            self.meanings.get(self.hosts[1]).is_none_or(|title| title.qualifiers.is_empty());
        let is_rival = |at: &usize| {
            let is_of_device = |title: &Title| title.side.is_none() && !title.qualifiers.is_empty();
            let mut words = cells[*at].split([' ', ',', ';', '(', ')']);
            if is_plain {
                !self.meanings.get(*at).is_some_and(is_of_device) && words.any(is_address)
            } else {
                words.any(|word| is_address(word) || is_domain_name(word))
            }
        };
        let others = (0..cells.len()).filter(|at| !self.hosts.contains(at));
        let mut columns: Vec<_> = others.filter(is_rival).collect();
        let side = |at: &usize| self.meanings.get(*at).and_then(|title| title.side);
        // `new gateway` and `new netmask` are no old and new address.
        let is_one_side = |wanted| columns.iter().all(|at| side(at) == Some(wanted));
        if columns.len() < 2 || is_one_side(0) || is_one_side(1) {
            return Ok(());
        }
        columns.extend(self.hosts);
        columns.sort_unstable();
        let title = |at: usize| match self.titles.get(at) {
            Some(title) if !title.is_empty() => title.clone(),
            _ => format!("column {}", at + 1),
        };
        Err(ambiguous(columns.into_iter().map(title).collect::<Vec<_>>().iter()))
    }

    /// Returns the old and the new address of a row.
    pub(super) fn choose(&self, cells: &[String]) -> Result<[String; 2], String> {
        let [Some(old), Some(new)] = self.hosts.map(|at| cells.get(at)) else {
            return Err(WANTED.to_owned());
        };
        if old.is_empty() || new.is_empty() {
            return Err("the cell of an address is empty; fill it in, or remove the row".to_owned());
        }
        let is_long = cells.iter().skip(self.titles.len()).any(|cell| !cell.is_empty());
        if is_long && self.read_width() > 2 {
            return Err("the row has more cells than there are titles; put quotes around cells with separators".to_owned());
        }
        let port = |at: Option<usize>| cells.get(at?).filter(|port| !port.is_empty());
        let [old_port, new_port] = self.ports.map(port);
        if new_port.is_some() && old_port.is_none() && !has_port(old) {
            return Err(
                "the row has a new port but no old one; write it in a column `old_port`".to_owned()
            );
        }
        let new_port = new_port.or(old_port.filter(|_| !has_port(new)));
        Ok([with_port(old, old_port), with_port(new, new_port)])
    }
}

/// Explains that these titles do not show the columns.
pub(super) fn ambiguous<'a>(titles: impl Iterator<Item = &'a String>) -> String {
    /// More titles do not fit into a message.
    const MAX_LISTED: usize = 20;
    let titles: Vec<_> = titles
        .take(MAX_LISTED)
        .map(|title| format!("`{}`", shown_start(title.as_bytes())))
        .collect();
    format!(
        "the columns {} are ambiguous; call those of the agents `old` and `new`, or for ports `old_port` and \
         `new_port`, and remove the others",
        titles.join(", ")
    )
}

/// Returns whether a word is a host name with a domain, perhaps with a port.
fn is_domain_name(word: &str) -> bool {
    word.trim_end_matches('.').contains('.') && Map::new(word, word).is_ok()
}

fn is_bare_ipv6(host: &str) -> bool {
    host.split('%').next().is_some_and(|ip| ip.parse::<Ipv6Addr>().is_ok())
}

fn has_port(host: &str) -> bool {
    host.contains(':') && !host.ends_with(']') && !is_bare_ipv6(host)
}

fn with_port(host: &str, port: Option<&String>) -> String {
    // Spreadsheets may save whole numbers with a fraction.
    match port.map(|port| port.strip_suffix(".0").unwrap_or(port)) {
        Some(port) if is_bare_ipv6(host) => format!("[{host}]:{port}"),
        Some(port) if !host.ends_with(&format!(":{port}")) => format!("{host}:{port}"),
        _ => host.to_owned(),
    }
}
