//! A plan in words, for the terminal and for `report`.

mod configuration;

use std::borrow::Borrow;
use std::collections::HashMap;
use std::path::PathBuf;

use cluster_recovery::{
    Action, Fallback, Kind, Member, Product, Question, Restored, Step, Turn, Verdict,
};
use serfsnap_files::output::escape::{count, shown, shown_path};
use serfsnap_files::shell::{Command, Sentence};

use super::address_check::{self, AddressWarning};
use super::case::{Addresses, BLANK, Case, open_moves};
use super::offers::{self, Offer};
use super::outside;
use super::undo_record::undo_command;
use crate::diagnosis::pool::Pool;

/// A title and its lines, in which all text from files is escaped.
pub struct Section {
    pub title: String,
    pub lines: Vec<Line>,
}

/// A line of a section.
pub enum Line {
    Text(String),
    /// A command to paste, which must stay on one line.
    Command(Command),
    /// Where or when the following steps are done.
    Place(String),
    /// A step and its number.
    Step(usize, Sentence),
}

impl From<String> for Line {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<Command> for Line {
    fn from(command: Command) -> Self {
        Self::Command(command)
    }
}

/// Says what a recovery has done here.
pub fn done(case: &Case) -> String {
    let here = case.plan.steps.iter().filter(|step| case.is_here(step));
    let (earlier, now): (Vec<_>, Vec<_>) = here.partition(|step| case.was_finished(step));
    let said = match (now.len() as u64, earlier.len() as u64) {
        (0, 0) => "Nothing to change here".to_owned(),
        (0, earlier) => {
            format!("Nothing to change here: an earlier run has done {}", count(earlier, "step"))
        }
        (now, _) => format!("Done: {}", count(now, "step")),
    };
    format!("{said} (plan {})", case.plan.id)
}

/// Says how to undo a recovery that has these folders, and what remains to do.
pub fn rest(case: &Case, undo: &[PathBuf]) -> [Section; 4] {
    let undo = undo.iter().map(|folder| undo_command(folder));
    let has_servers = case.plan.agents.iter().any(|member| member.turn != Turn::Client);
    let until = if has_servers { " until the cluster serves" } else { "" };
    let order = if case.plan.is_any_order {
        ", and in the reverse order of the servers' steps"
    } else {
        ""
    };
    // A step by hand can refer to its cause, as in "Correct that file".
    let needs_causes = case.plan.steps.iter().any(|step| step.action == Action::Configure);
    [
        section(&format!("To undo them, with the agents stopped{order}"), undo),
        on_other_machines(case),
        section(&format!("What remains{until}"), steps(case, Steps::Remaining)),
        section("Found before the recovery", causes(case).filter(|_| needs_causes)),
    ]
}

/// Says what to run on the machines that have further steps.
fn on_other_machines(case: &Case) -> Section {
    let title = if case.given.iter().all(|given| given.has_facts_file) {
        "On each other machine, run this with the same facts, and compare the plan's id"
    } else {
        "Copy the output of `serfsnap facts` of this machine to each other one, and run this there with that file added"
    };
    let command = case.recover_elsewhere.clone();
    let order = if case.plan.is_any_order { "; keep the order below" } else { "" };
    section(&format!("{title}{order}"), is_elsewhere(case).then_some(command))
}

/// Returns the first line, which says whether the cluster will serve, and whether that rests on unchecked addresses.
pub fn headline(case: &Case) -> String {
    let is_open = case.addresses == Addresses::Unchecked;
    format!("{}{}", verdict(case), if is_open { " (addresses not checked)" } else { "" })
}

fn verdict(case: &Case) -> String {
    let product = case.plan.product.map_or(String::new(), |product| format!("{} ", product.name()));
    let has_servers = case.plan.agents.iter().any(|member| member.turn != Turn::Client);
    let has_no_quorum = case.plan.causes.iter().any(|cause| cause.kind == Kind::NoQuorum);
    match case.plan.verdict() {
        Verdict::Serves | Verdict::Steps if asks(case) && case.plan.steps.is_empty() => {
            format!("The {product}cluster will serve; one question decides how to start it")
        }
        Verdict::Serves => format!("The {product}cluster will serve: just start the agents"),
        Verdict::Starts => {
            format!("The {product}clients can start; whether their servers serve is not checked")
        }
        Verdict::Steps if has_no_quorum => {
            format!("The {product}cluster will not serve: it cannot keep a leader")
        }
        Verdict::Steps if !has_servers => format!("The {product}clients are not ready to start"),
        Verdict::Steps if case.plan.steps.is_empty() => {
            format!("The {product}cluster will serve if its servers start in order")
        }
        Verdict::Steps => format!("The {product}cluster is not ready to serve"),
        _ => format!("Cannot judge whether the {product}cluster will serve"),
    }
}

/// Says why there is no plan. Like all sections, this one may have no lines.
pub fn refusal(case: &Case) -> Section {
    let lines: Vec<_> = if let Addresses::Refused(faults) = &case.addresses {
        faults.iter().map(String::as_str).chain([address_check::WAY_ON]).collect()
    } else {
        case.plan.refusal.iter().flat_map(|refusal| in_two_lines(&refusal.text)).collect()
    };
    section("Why", lines.iter().map(|line| shown(line.as_bytes())))
}

/// Names the servers whose addresses may not work. It belongs directly below the table of the servers.
pub fn address_warnings(case: &Case) -> Section {
    // A refusal for these addresses names them itself.
    let is_news = !matches!(case.addresses, Addresses::Refused(_));
    let lines = AddressWarning::lines(&case.address_warnings).into_iter().filter(|_| is_news);
    section(
        "Warning: check these addresses before any server starts",
        lines.map(|line| shown(line.as_bytes())),
    )
}

/// Returns the question, the causes, the steps, and the commands with which to go on.
pub fn advice(case: &Case) -> Vec<Section> {
    let mut sections = Vec::from(findings(case));
    sections.push(suggestion(case));
    sections.insert(if asks(case) { 0 } else { sections.len() }, question(case));
    sections
}

/// Asks what the files cannot tell, or offers the plan for any order if this one has an order.
pub fn question(case: &Case) -> Section {
    let leading = case.offers.iter().filter(|offer| offer.command.is_ok());
    let offers: Vec<_> = leading.filter(|_| case.plan.refusal.is_none()).collect();
    let commands = offers.iter().flat_map(|offer| offer_lines(offer));
    if !asks(case) {
        return section(offers.first().map_or("", |offer| &offer.condition), commands);
    }
    let after = if case.plan.steps.is_empty() { "" } else { "make the changes, and " };
    let mut lines = vec![Line::from(format!("No: {after}start the servers as you like."))];
    let unseen =
        case.plan.missing.iter().map(|voter| voter.name.as_ref().unwrap_or(&voter.address));
    let unseen = listed(unseen.map(String::as_str));
    let yes = match unseen.as_str() {
        "" if offers.is_empty() => "keep the start order below.".to_owned(),
        "" => "run".to_owned(),
        _ => format!("start nothing, run `serfsnap facts` on {unseen}, and add its output to"),
    };
    lines.push(format!("Yes, or unsure: {yes}").into());
    lines.extend(commands);
    lines.extend((offers.is_empty() && !unseen.is_empty()).then(|| case.doctor.clone().into()));
    let lost = if unseen.is_empty() { "" } else { "lost, " };
    section(
        &format!("Was any server {lost}restored, copied, rolled back, wiped or damaged?"),
        lines,
    )
}

/// Returns the causes and the steps.
pub fn findings(case: &Case) -> [Section; 2] {
    let is_refused = case.plan.refusal.is_some();
    [
        section(if is_refused { "Found so far" } else { "Cause" }, causes(case)),
        section(steps_title(case), if is_refused { Vec::new() } else { steps(case, Steps::All) }),
    ]
}

/// Returns the command that does the steps.
pub fn suggestion(case: &Case) -> Section {
    let is_automatic = case.plan.steps.iter().any(|step| !case.is_by_hand(step));
    let place = if is_elsewhere(case) {
        let order = if case.plan.is_any_order { ", in the order of the steps" } else { "" };
        format!(" of plan {}, run on each machine{order}", case.plan.id)
    } else {
        String::new()
    };
    let command = is_automatic.then(|| case.recover.clone());
    // Only a machine on which `recover` has run can recognise old facts.
    let note = "If it has already run, these facts are outdated: run `serfsnap facts` again on every machine.";
    let is_unknown = is_automatic && case.given.iter().all(|given| given.directory.is_none());
    let note = is_unknown.then(|| Line::from(note.to_owned()));
    section(&format!("To make the changes{place}"), command.map(Line::from).into_iter().chain(note))
}

/// Returns the warnings, where else the agents can dial, the configurations, and what was not checked.
pub fn limits(case: &Case) -> [Section; 4] {
    let escaped = |text: &String| shown(text.as_bytes());
    [
        section("Warnings", case.plan.warnings.iter().map(escaped)),
        section("Other addresses that these agents can dial", outside::lines(case)),
        configuration::files(case),
        section("Not checked", case.plan.not_checked.iter().map(escaped)),
    ]
}

/// Returns the commands with the flags that would end a refusal, each under its condition.
pub fn ways_on(case: &Case) -> Vec<Section> {
    let plan = &case.plan;
    if plan.refusal.is_none() {
        return Vec::new();
    }
    if let Some(Question::KeptLogs(agents)) = plan.question() {
        return agents.iter().map(|agent| way_to_kept_log(case, *agent)).collect();
    }
    let offers = case.offers.iter().map(|offer| section(&offer.condition, offer_lines(offer)));
    let by_hand = offers::restore(plan).map(|fallback| restore(case, fallback));
    offers.chain(by_hand).chain([fill_in(case)]).chain(configuration::confirmations(case)).collect()
}

/// Says where Raft has each server, and gives the command in which the operator fills in the present addresses.
fn fill_in(case: &Case) -> Section {
    let server = |(agent, _): &(usize, String)| {
        let member = case.plan.agents.iter().find(|member| member.agent == *agent)?;
        let (title, id) = (&member.title, member.id.as_deref().unwrap_or("-"));
        let text = match &member.raft_address {
            Some(address) => format!("Raft has {title} at {address}, with the id {id}"),
            None => format!("Raft has no address for {title}"),
        };
        Some(Line::from(format!("{}: {}", case.label(member), shown(text.as_bytes()))))
    };
    let lines = open_moves(&case.plan).iter().filter_map(server);
    let title = format!("Fill in each {BLANK}: the IP address at which that server will start");
    section(&title, lines.chain(case.fill_in.clone().map(Line::from)))
}

/// Returns the further conditions of an offer, and its command or the reason why it has none.
fn offer_lines(offer: &Offer) -> Vec<Line> {
    let further = offer.further.iter().flat_map(|(refusal, condition)| {
        let fault = in_two_lines(refusal).next().unwrap_or_default();
        [format!("Then {}.", shown(fault.as_bytes())), format!("{condition}:")]
    });
    let last = match &offer.command {
        Ok(command) => Line::from(command.clone()),
        Err(why) => format!("There is no safe plan then: {}", shown(why.as_bytes())).into(),
    };
    further.map(Line::from).chain([last]).collect()
}

/// Says how an emptied server gets its old log back.
fn way_to_kept_log(case: &Case, agent: usize) -> Section {
    let folder = case.kept_folder(agent);
    let member = case.plan.agents.iter().filter(|member| member.agent == agent);
    let place: String = member.map(|member| machine(case, member)).collect();
    section(&format!("To get back the log of {place}"), folder.map(|folder| undo_command(&folder)))
}

/// Says how to go back to a snapshot by hand.
fn restore(case: &Case, fallback: &Fallback) -> Section {
    let title = offers::way_back(fallback);
    let given = &case.given[fallback.agent];
    let folder =
        format!("{}/{}", given.facts.directory, case.path(fallback.agent, &fallback.folder));
    let run = |before, words| Sentence::new(before, Command::new(words), "");
    let copy = format!(
        "Copy meta.json and state.bin from {} into an empty folder",
        shown_path(format!("{}:{folder}", given.facts.host))
    );
    let new = "Keep the clients away until the restore, or they can destroy their allocations; on every server, move \
               the folder raft away, and start the servers as a new cluster";
    let steps = [
        copy.into(),
        run("There: ", "sha256sum meta.json state.bin > SHA256SUMS"),
        run("There: ", "tar -b1 -czf backup.snap meta.json state.bin SHA256SUMS"),
        new.to_owned().into(),
        run("", "nomad operator snapshot restore backup.snap"),
    ];
    let steps = (1..).zip(steps).map(|(number, step)| Line::Step(number, step));
    section(&format!("{title} (these steps were not run on a server with raft/wal)"), steps)
}

fn causes(case: &Case) -> impl Iterator<Item = String> {
    case.plan.causes.iter().map(|cause| shown(cause.text.as_bytes()))
}

fn asks(case: &Case) -> bool {
    case.plan.restored == Some(Restored::Ask)
}

fn steps_title(case: &Case) -> &'static str {
    match (asks(case), case.plan.missing.is_empty()) {
        (true, true) => "Steps, in a start order that is safe with either answer",
        (true, false) => "Steps, if the answer is no",
        (false, _) => "Steps",
    }
}

/// Returns whether `recover` has steps on another machine.
fn is_elsewhere(case: &Case) -> bool {
    case.plan.steps.iter().any(|step| !case.is_by_hand(step) && !case.is_here(step))
}

/// Which steps a list has.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Steps {
    All,
    /// Those that are left after `recover` on this machine. Its run on another machine is one step.
    Remaining,
}

/// Numbers the wanted steps by machine, then the start, then the joins.
fn steps(case: &Case, wanted: Steps) -> Vec<Line> {
    let is_wanted = |step: &Step| wanted == Steps::All || !case.is_here(step);
    let (mut lines, mut number) = (Vec::new(), 0);
    let mut add = |heading: String, texts: Vec<Sentence>| {
        lines.extend((!texts.is_empty() && !heading.is_empty()).then_some(Line::Place(heading)));
        for text in texts {
            number += 1;
            lines.push(Line::Step(number, text));
        }
    };
    let of = |member: &Member, joins: bool| {
        let own =
            case.plan.steps.iter().filter(|step| step.agent == member.agent && is_wanted(step));
        let own = own.filter(|step| matches!(step.action, Action::Join { .. }) == joins);
        let (single, by_recover): (Vec<_>, Vec<_>) =
            own.partition(|step| wanted == Steps::All || case.is_by_hand(step));
        let run = "Run the command for other machines, unless that is done";
        let run = (!by_recover.is_empty()).then(|| Sentence::from(run.to_owned()));
        run.into_iter().chain(single.into_iter().map(|step| instruction(case, step))).collect()
    };
    let mut members: Vec<_> = case.plan.agents.iter().collect();
    if case.plan.is_any_order {
        let places: HashMap<_, _> = case.plan.machines().into_iter().zip(0..).collect();
        members.sort_by_key(|member| places.get(&member.agent).copied().unwrap_or(usize::MAX));
    }
    for member in members {
        add(format!("On {}:", machine(case, member)), of(member, false));
    }
    let then = match case.plan.steps.iter().any(is_wanted) {
        true if case.plan.is_any_order => "Only when all machines are done:",
        true => "Then:",
        false => "",
    };
    add(then.to_owned(), start(case).into_iter().map(Sentence::from).collect());
    for member in &case.plan.agents {
        add(format!("As soon as they run, on {}:", machine(case, member)), of(member, true));
    }
    lines
}

fn instruction(case: &Case, step: &Step) -> Sentence {
    let text = shown(step.text.as_bytes());
    match &step.action {
        Action::Join { address } => {
            let pool =
                if case.plan.product == Some(Product::Nomad) { Pool::Nomad } else { Pool::Lan };
            Sentence::new(format!("{text}: "), pool.join(address.as_bytes()), "")
        }
        _ if case.is_by_hand(step) => format!("{text} (by hand)").into(),
        _ => text.into(),
    }
}

fn start(case: &Case) -> Vec<String> {
    let (later, how) = if case.plan.is_any_order {
        (
            "The others cannot contact a server without its address, so only then start",
            ", in any order",
        )
    } else {
        // Without `retry_join`, servers that start in the same second can miss each other in gossip.
        ("Wait until a write succeeds, and only then start", ", in any order, a few seconds apart")
    };
    let turns =
        [(Turn::First, "Start"), (Turn::Later, later), (Turn::Client, "Start the clients:")];
    let line = |(turn, verb): (Turn, &str)| {
        let members = case.plan.agents.iter().filter(|member| member.turn == turn);
        let titles: Vec<_> = members.map(|member| member.title.as_str()).collect();
        let how = if titles.len() > 1 && turn != Turn::Client { how } else { "" };
        (!titles.is_empty()).then(|| format!("{verb} {}{how}", listed(titles.iter().copied())))
    };
    let mut lines: Vec<_> = turns.into_iter().filter_map(line).collect();
    // No run sees whether those on other machines had the same flags.
    if case.plan.is_any_order
        && !case.plan.steps.is_empty()
        && case.given.iter().any(|given| given.directory.is_none())
    {
        let check = "Ask `doctor` with the same flags and new facts of every machine: it must have nothing to change";
        lines.insert(0, check.to_owned());
    }
    if case.plan.missing_start_later {
        lines
            .push("Start no other server until a write succeeds, not even an empty one".to_owned());
    }
    lines
}

/// Joins all names as in "a, b and c".
pub(super) fn listed<'a>(names: impl Iterator<Item = &'a str>) -> String {
    joined(&names.map(|name| shown(name.as_bytes())).collect::<Vec<_>>())
}

/// Joins names as [`listed`] does, for a sentence that is escaped as a whole.
pub(super) fn joined<T: Borrow<str>>(names: &[T]) -> String {
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => {
            format!("{} and {}", others.join(", "), last.borrow())
        }
        _ => names.concat(),
    }
}

/// Names an agent, and where its files are.
fn machine(case: &Case, member: &Member) -> String {
    let (title, given) = (shown(member.title.as_bytes()), &case.given[member.agent]);
    let place = match given.directory {
        Some(_) => given.label.clone(),
        None => shown_path(format!("{}:{}", given.facts.host, given.facts.directory)),
    };
    if title == place { title } else { format!("{title} ({place})") }
}

/// Breaks a long sentence at its first semicolon, where a refusal turns from what is wrong to what to do.
///
/// This is only layout: both lines are printed alike, and nothing depends on what they say.
fn in_two_lines(sentence: &str) -> impl Iterator<Item = &str> {
    sentence.splitn(2, "; ")
}

fn section(title: &str, lines: impl IntoIterator<Item = impl Into<Line>>) -> Section {
    Section { title: title.to_owned(), lines: lines.into_iter().map(Into::into).collect() }
}
