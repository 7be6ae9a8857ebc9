//! Builds the HTML page from its sections.

use std::fs;
use std::path::Path;

use maud::{Markup, PreEscaped, Render, html};
use serfsnap_analysis::diagnosis::fault::Fault;
use serfsnap_files::output::time::{modified, now};
use snapshot_engine::UnixMillis;

use crate::html::{self, time};
use crate::verdict::Verdict;

const STYLE: &str = include_str!("page.css");
const SCRIPT: &str = include_str!("page.js");

/// Forbids the page to load anything from the network.
const POLICY: &str =
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; img-src data:";

/// A page under construction.
pub(crate) struct Page {
    title: String,
    parts: Vec<Markup>,
    /// Whether the page begins with the verdict of `doctor`, which is then its title.
    is_judged: bool,
}

/// A finished page, and its summary for the terminal.
pub struct Report {
    pub page: String,
    pub summary: Vec<String>,
}

/// The urgency of a verdict, which decides its colour.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Tone {
    Good,
    Notable,
    Bad,
}

impl Tone {
    pub(crate) const fn class(self) -> &'static str {
        match self {
            Self::Good => "good",
            Self::Notable => "notable",
            Self::Bad => "bad",
        }
    }
}

/// Formats a fault and the command that fixes it.
pub(crate) fn fault(fault: &Fault) -> Markup {
    html! { (fault.text) "." @if let Some(fix) = &fault.fix { " Fix: " (html::command(fix)) } }
}

/// Returns when a file was last modified; `None` for a pipe.
pub(crate) fn changed(path: &Path) -> Option<UnixMillis> {
    modified(&fs::metadata(path).ok().filter(fs::Metadata::is_file)?)
}

fn dates(changed: &[UnixMillis]) -> String {
    let created = time(now());
    let times = (changed.iter().min(), changed.iter().max());
    let files = match times {
        (Some(first), Some(last)) if changed.len() > 1 && time(*first) != time(*last) => {
            format!("; files last changed between {} and {}", time(*first), time(*last))
        }
        (Some(first), _) if changed.len() > 1 => {
            format!("; files last changed {}", time(*first))
        }
        (Some(first), _) => format!("; file last changed {}", time(*first)),
        _ => String::new(),
    };
    format!("Page created {created}{files}.")
}

impl Page {
    /// Starts a page with its verdict, the sentences below it, and the modification times of the files.
    pub(crate) fn new(
        title: &str,
        tone: Tone,
        word: &str,
        sentences: &[Markup],
        changed: &[UnixMillis],
    ) -> Self {
        let header = html! {
            header {
                p.path { (title) }
                h1 class=(tone.class()) { (word) }
                @for sentence in sentences { p.lead { (sentence) } }
                p.dates { (dates(changed)) }
            }
        };
        Self { title: title.to_owned(), parts: vec![header], is_judged: false }
    }

    /// Starts a page with the verdict of `doctor`. All that follows is the section on gossip, which judges nothing.
    pub(crate) fn below(verdict: Verdict, sentences: &[Markup], changed: &[UnixMillis]) -> Self {
        let gossip = html! {
            section #gossip {
                h2 { "Gossip" }
                p.about { "The gossip snapshots as they are now, before any move or step." }
                @for sentence in sentences { p.lead { (sentence) } }
                p.dates { (dates(changed)) }
            }
        };
        Self { title: verdict.headline, parts: vec![verdict.markup, gossip], is_judged: true }
    }

    pub(crate) const fn is_judged(&self) -> bool {
        self.is_judged
    }

    /// Adds a row of figures: pairs of a value and its description.
    pub(crate) fn figures(&mut self, figures: &[(String, String)]) {
        self.parts.push(html! {
            dl.figures.six[figures.len() == 6] {
                @for (figure, what) in figures { div { dd { (figure) } dt { (what) } } }
            }
        });
    }

    /// Adds a section. Strings are escaped, and markup is taken as it is.
    pub(crate) fn section(&mut self, title: &str, about: impl Render, content: impl Render) {
        let about = about.render();
        self.parts.push(html! {
            section {
                @if self.is_judged { h3.part { (title) } } @else { h2 { (title) } }
                @if !about.0.is_empty() { p.about { (about) } }
                (content)
            }
        });
    }

    /// Ends the page. The verdict of `doctor`, if there is one, replaces the summary.
    pub(crate) fn finish(self, summary: Vec<String>) -> Report {
        let switch = "Switch light and dark";
        let page = html! {
            // Scripts recognise a report by this spelling; maud's constant has capitals.
            (PreEscaped("<!doctype html>\n"))
            html lang="en" {
                head {
                    meta charset="utf-8";
                    meta name="viewport" content="width=device-width, initial-scale=1";
                    meta name="color-scheme" content="light dark";
                    meta name="referrer" content="no-referrer";
                    meta http-equiv="Content-Security-Policy" content=(POLICY);
                    link rel="icon" href="data:,";
                    title { (self.title) }
                    style { (PreEscaped(STYLE)) }
                }
                body {
                    button id="theme" type="button" title=(switch) aria-label=(switch) {
                        svg viewBox="0 0 16 16" aria-hidden="true" {
                            circle cx="8" cy="8" r="6.2" fill="none" stroke="currentColor" stroke-width="1.4" {}
                            path d="M8 1.8a6.2 6.2 0 0 1 0 12.4z" fill="currentColor" {}
                        }
                    }
                    main { @for part in &self.parts { (part) "\n" } }
                    footer { "serfsnap " (env!("CARGO_PKG_VERSION")) }
                    script { (PreEscaped(SCRIPT)) }
                }
            }
            "\n"
        };
        let summary = if self.is_judged { vec![self.title] } else { summary };
        Report { page: page.into_string(), summary }
    }
}
