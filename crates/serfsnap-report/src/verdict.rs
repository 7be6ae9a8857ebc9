//! The verdict of `doctor`, with which a report on Consul or Nomad begins.

use maud::{Markup, Render, html};
use serfsnap_analysis::recovery::Case;
use serfsnap_analysis::recovery::input_summary::{self, Server};
use serfsnap_analysis::recovery::page::{self, Line, Section};
use serfsnap_files::failure::Failure;
use serfsnap_files::output::escape::{listed, shown_name};

use crate::html::{self, name, prose};
use crate::logs::Logs;
use crate::page::{Page, Report, Tone};
use crate::tables::small;

/// The maximum number of peers that are named for one server.
const MAX_PEERS: usize = 8;

/// The first part of a page, and its only verdict.
pub struct Verdict {
    pub(crate) headline: String,
    pub(crate) markup: Markup,
}

impl Verdict {
    /// Shows what `doctor` prints. Commands follow the causes but precede the steps, so that the first screen has both.
    pub fn new(case: &Case) -> Self {
        let tone = match case.exit_code() {
            0 => Tone::Good,
            1 => Tone::Bad,
            _ => Tone::Notable,
        };
        let [causes, steps] = page::findings(case);
        let sections = [page::address_warnings(case), page::refusal(case), causes]
            .into_iter()
            .chain(page::ways_on(case))
            .chain([page::suggestion(case), page::question(case), steps])
            .chain(page::limits(case));
        let body = html! {
            p.about { (input_summary::basis(case).join(" ")) }
            (servers(&input_summary::servers(case)))
            @for one in sections.filter(|one| !one.lines.is_empty()) { (section(&one)) }
        };
        Self::with(page::headline(case), tone, &body)
    }

    /// Shows why `doctor` cannot read the agents.
    pub fn of_failure(failure: &Failure) -> Self {
        let headline = "Cannot judge whether the cluster will serve".to_owned();
        Self::with(headline, Tone::Notable, &html! { p.lead { (prose(&failure.to_string())) } })
    }

    fn with(headline: String, tone: Tone, body: &Markup) -> Self {
        let markup = html! { header #doctor { h1 class=(tone.class()) { (headline) } (body) } };
        Self { headline, markup }
    }
}

/// Returns the page about agents whose snapshots are not here, or cannot be compared for this reason.
pub fn report(case: &Case, unread: Option<&Failure>) -> Report {
    let said: Vec<_> = unread.map(|why| prose(&why.to_string())).into_iter().collect();
    let mut page = Page::below(Verdict::new(case), &said, &[]);
    let servers = case.plan.agents.iter().filter(|it| case.given[it.agent].facts.is_server);
    let rows = servers.map(|server| {
        let alive = &case.given[server.agent].facts.gossip.alive;
        let peers: Vec<_> = alive.iter().filter(|node| node.name != server.title).collect();
        let first = peers
            .iter()
            .take(MAX_PEERS)
            .map(|node| shown_name(format!("{} at {}", node.name, node.address).as_bytes()));
        let known = if peers.is_empty() { "none".to_owned() } else { listed(first, peers.len()) };
        [name(server.title.as_bytes()), known.render()]
    });
    let about =
        "With the data directories in place of the facts, the page also compares all agents.";
    page.section("Peers of the servers", about, small(["Server", "Would contact"], rows));
    page.finish(Vec::new())
}

fn servers(servers: &[Server<'_>]) -> Markup {
    let logs = Logs::of(servers);
    let columns = input_summary::columns(servers);
    html! {
        @if !servers.is_empty() {
            div.scroll { table.small.servers {
                thead { tr { @for at in &columns { th { (input_summary::TITLES[*at]) } } th { "log" } } }
                tbody { @for server in servers { tr {
                    @for at in &columns {
                        td data-title=(input_summary::TITLES[*at]) { div { (server.cells[*at]) } }
                    }
                    td.log data-title="log" { div { @if let Some(log) = server.log { (logs.bar(log)) } } }
                } } }
            } }
            p.about { (logs.legend()) }
        }
    }
}

fn section(section: &Section) -> Markup {
    html! {
        h2 { (section.title) }
        @for line in &section.lines {
            @match line {
                Line::Text(text) => p.item { (prose(text)) },
                Line::Command(command) => p.run { (html::command(command)) },
                Line::Place(place) => p.place { (place) },
                Line::Step(number, step) => p.step { span { (number) "." } span { (html::sentence(step)) } },
            }
        }
    }
}
