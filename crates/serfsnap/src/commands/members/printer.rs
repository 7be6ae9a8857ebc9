//! Prints member lists, as tables that the tool can read again, or as JSON.

use std::io::{self, Write};
use std::net::SocketAddr;

use agent_client::gossip::{Member, State};
use serde::Serialize;
use serfsnap_files::output::escape::{count, shown};
use serfsnap_files::output::format::Format;
use serfsnap_files::output::json::{self, Text};
use serfsnap_files::output::stdio::{Out, Tone, print_error};
use serfsnap_files::output::table::{Column, Table};

use super::request::Answer;

pub(super) fn print(format: Format, answers: &[Answer<'_>], exit_code: u8) -> io::Result<()> {
    let mut out = Out::new();
    let mut agents = answers.iter().map(AgentRow::new);
    match format {
        Format::Table => tables(&mut out, answers)?,
        Format::Json => {
            let agents = agents.collect();
            json::line(&mut out, &Object { schema: json::SCHEMA, agents, exit_code })?;
        }
        Format::Jsonl => agents.try_for_each(|agent| json::line(&mut out, &agent))?,
    }
    out.flush()
}

/// Prints a table for each agent. One table has no heading, so that its text is a member list.
fn tables(out: &mut Out, answers: &[Answer<'_>]) -> io::Result<()> {
    let mut is_first = true;
    for Answer { addr, members } in answers {
        let members = match members {
            Ok(members) => members,
            Err(why) => {
                // Keeps the order of messages and tables on a terminal.
                out.flush()?;
                print_error(why);
                continue;
            }
        };
        if answers.len() > 1 {
            let space = if is_first { "" } else { "\n" };
            let knows =
                format!("{} knows {}", shown(addr.as_bytes()), count(members.len() as u64, "node"));
            out.say(&format!("{space}{}", out.paint(Tone::Heading, &knows)))?;
        }
        is_first = false;
        table(out, members)?;
    }
    Ok(())
}

fn table(out: &mut Out, members: &[Member]) -> io::Result<()> {
    // In a file, a tab after the names lets a reader find those with spaces. All rows have it in the same column.
    let (tab, addr) = if out.width.is_none() { ("\t", "\tAddress") } else { ("", "Address") };
    // The titles are those of `nomad server members`, which are recognised in member lists.
    let titles = [Column::elastic("Name"), Column::left(addr), Column::left("Status")];
    let cells = |member: &Member| {
        // A row without a name would not be read as a member.
        let name = if member.name.is_empty() { "\"\"".to_owned() } else { shown(&member.name) };
        [name, format!("{tab}{}", address(member)), status(member.state).to_owned()]
    };
    let tag = |member: &Member, tag| member.tag(tag).map(shown).unwrap_or_default();
    if members.iter().all(|member| member.tag("id").or(member.tag("dc")).is_none()) {
        let mut table = Table::new(titles);
        for member in members {
            table.row(cells(member));
        }
        return table.print(out);
    }
    let [name, addr, state] = titles;
    let mut table = Table::new([name, addr, state, Column::left("ID"), Column::left("DC")]);
    for member in members {
        let [name, addr, state] = cells(member);
        table.row([name, addr, state, tag(member, "id"), tag(member, "dc")]);
    }
    table.print(out)
}

/// Returns the word that `serf members` and `consul members` print.
const fn status(state: State) -> &'static str {
    match state {
        // Serf does not know that memberlist suspects a node.
        State::Alive | State::Suspect => "alive",
        State::Dead => "failed",
        State::Left => "left",
        _ => "none",
    }
}

fn address(member: &Member) -> SocketAddr {
    SocketAddr::from((member.addr, member.port))
}

#[derive(Serialize)]
struct Object<'a> {
    schema: u32,
    agents: Vec<AgentRow<'a>>,
    exit_code: u8,
}

/// An agent in JSON. On a line of its own it is a member list, too.
#[derive(Serialize)]
struct AgentRow<'a> {
    addr: &'a str,
    members: Option<Vec<MemberRow<'a>>>,
    error: Option<&'a str>,
}

#[derive(Serialize)]
struct MemberRow<'a> {
    #[serde(flatten)]
    name: Text<'a>,
    addr: SocketAddr,
    status: &'static str,
    #[serde(flatten)]
    id: Text<'a>,
    #[serde(flatten)]
    dc: Text<'a>,
}

impl<'a> AgentRow<'a> {
    fn new(answer: &'a Answer<'a>) -> Self {
        let members = answer.members.as_ref().ok();
        let members = members.map(|members| members.iter().map(MemberRow::new).collect());
        let error = answer.members.as_ref().err().map(String::as_str);
        Self { addr: answer.addr, members, error }
    }
}

impl<'a> MemberRow<'a> {
    fn new(member: &'a Member) -> Self {
        let name = Text::new("name", &member.name);
        let [id, dc] = ["id", "dc"].map(|tag| Text::or_null(tag, member.tag(tag)));
        let (addr, status) = (address(member), status(member.state));
        Self { name, addr, status, id, dc }
    }
}
