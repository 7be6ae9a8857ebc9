//! What a verdict rests on: two sentences, and the table of the servers.

use cluster_recovery::{Facts, Log, Member, Missing, Raft, Role};
use serfsnap_files::output::escape::{count, shown};
use serfsnap_files::output::time::utc;
use snapshot_engine::UnixMillis;

use super::case::Case;

/// The number of characters of an id that are shown. `--lost` accepts as few.
const ID_CHARS: usize = 8;

/// The titles of the cells of a [`Server`].
pub const TITLES: [&str; 7] = ["name", "address", "id", "role", "term", "last entry", "written"];

/// A row of the table of the servers.
pub struct Server<'a> {
    pub cells: [String; 7],
    /// Its log, if that is among the files and intact.
    pub log: Option<&'a Log>,
}

/// Says which files were seen, and which addresses are assumed.
pub fn basis(case: &Case) -> Vec<String> {
    if case.plan.agents.is_empty() {
        return Vec::new();
    }
    let members = || case.plan.agents.iter();
    let clients = members().filter(|member| member.role == Role::Client).count();
    let servers = case.plan.agents.len() - clients;
    let agents = [(servers, "server"), (clients, "client")].into_iter().filter(|(n, _)| *n > 0);
    let agents: Vec<_> = agents.map(|(number, noun)| count(number as u64, noun)).collect();
    let unseen = match case.plan.missing.len() as u64 {
        0 => String::new(),
        number => format!(" They lack the log of {}.", count(number, "voter")),
    };
    let from_files =
        || case.given.iter().filter(|given| given.directory.is_none() || !given.facts.is_current());
    let age = match from_files().map(|given| given.time).min() {
        None => "as they are now".to_owned(),
        Some(None) => "as of facts without a time".to_owned(),
        Some(Some(time)) => format!("as of facts from {} or later", time_text(time)),
    };
    let place = if case.has_map {
        "where --map puts it, or else where it last ran"
    } else {
        "where it last ran"
    };
    let subject = match case.plan.refusal {
        Some(_) => "This".to_owned(),
        None => format!("This verdict (plan {})", case.plan.id),
    };
    vec![
        format!("{subject} rests on the files of {}, {age}.{unseen}", agents.join(" and ")),
        format!("It assumes that each agent starts {place}."),
    ]
}

/// Returns the given servers in the order of the arguments, and then the voters whose files are missing.
pub fn servers(case: &Case) -> Vec<Server<'_>> {
    let mut members: Vec<_> =
        case.plan.agents.iter().filter(|member| member.role != Role::Client).collect();
    members.sort_by_key(|member| member.agent);
    let log = |member: &Member| case.given[member.agent].facts.log();
    let mut rows: Vec<_> = members
        .into_iter()
        .map(|member| Server { cells: cells(case, member), log: log(member) })
        .collect();
    // A wiped server has at most its name to show which voter it was.
    let is_given = |voter: &Missing| {
        let is_it = |it: &Member| {
            it.id.as_ref() == Some(&voter.id) || voter.name.as_ref() == Some(&it.title)
        };
        case.plan.agents.iter().any(is_it)
    };
    for voter in case.plan.missing.iter().filter(|voter| !is_given(voter)) {
        let name = voter.name.as_deref().unwrap_or("-");
        let cells = [name, &voter.address, &short(&voter.id), "voter", "-", "not here", ""];
        rows.push(Server { cells: cells.map(|cell| shown(cell.as_bytes())), log: None });
    }
    rows
}

/// Returns the numbers of the columns that are not empty for all servers.
pub fn columns(servers: &[Server<'_>]) -> Vec<usize> {
    let has_cells = |at: &usize| servers.iter().any(|server| !server.cells[*at].is_empty());
    (0..TITLES.len()).filter(has_cells).collect()
}

/// Formats a Unix time in seconds.
pub fn time_text(seconds: u64) -> String {
    utc(UnixMillis(seconds.saturating_mul(1000)))
}

fn cells(case: &Case, member: &Member) -> [String; 7] {
    let facts = &case.given[member.agent].facts;
    let details = &facts.details.raft;
    let (term, entry, time) = match (&facts.raft, &details.snapshot) {
        (Raft::Log(log), _) => (Some(log.last.term), log.last.index.to_string(), details.last_time),
        (Raft::Damaged(_), Some(snapshot)) => {
            (Some(snapshot.at.term), format!("{} (snapshot)", snapshot.at.index), snapshot.time)
        }
        (Raft::Damaged(_), None) => (None, "damaged".to_owned(), None),
        (Raft::Empty, _) => (None, "no log".to_owned(), None),
        _ => (None, "unknown".to_owned(), None),
    };
    let role = match member.role {
        Role::Voter => "voter",
        Role::NonVoter => "non-voter",
        _ => "-",
    };
    let or_dash = |text: Option<String>| {
        text.filter(|text| !text.is_empty()).unwrap_or_else(|| "-".to_owned())
    };
    [
        member.title.clone(),
        or_dash(member.address.clone()),
        or_dash(member.id.as_deref().map(short)),
        role.to_owned(),
        match stored_term(facts).filter(|stored| Some(*stored) > term) {
            Some(stored) => format!("{} (stored {stored})", or_dash(term.map(|it| it.to_string()))),
            None => or_dash(term.map(|term| term.to_string())),
        },
        entry,
        time.map(time_text).unwrap_or_default(),
    ]
    .map(|cell| shown(cell.as_bytes()))
}

/// Returns the newest term of which a server has heard. Each lost election raises it, but adds no entry.
pub fn stored_term(facts: &Facts) -> Option<u64> {
    let ballot = facts.details.raft.ballot.as_ref().map(|ballot| ballot.term);
    ballot.max(facts.log().map(|log| log.current_term)).filter(|term| *term > 0)
}

fn short(id: &str) -> String {
    id.chars().take(ID_CHARS).collect()
}
