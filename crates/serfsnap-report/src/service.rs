//! The verdict of `doctor` on top of a report, which otherwise judges only gossip.

use maud::html;
use serfsnap_analysis::recovery::{Case, headline, sections};
use serfsnap_files::failure::Failure;

use crate::page::Report;

/// Puts the verdict before the header of the page, and before its summary.
pub fn put_on_top(report: &mut Report, case: Result<&Case, &Failure>) {
    let title =
        case.map_or_else(|_| "Cannot judge whether the cluster will serve".to_owned(), headline);
    let class = match case.map(Case::exit_code) {
        Ok(0) => "good",
        Ok(1) => "bad",
        _ => "notable",
    };
    let sections = case.map(|case| sections(case, true)).unwrap_or_default();
    let header = html! {
        header #doctor {
            p.path { "serfsnap doctor" }
            h1 class=(class) { (title) }
            @if let Err(failure) = case { p.lead { (failure) } }
            @for section in sections.iter().filter(|section| !section.lines.is_empty()) {
                @if !section.title.is_empty() { p.lead { strong { (section.title) } } }
                pre style="margin-bottom: 16px" { (section.lines.join("\n")) }
            }
        }
    };
    report.page = report.page.replacen("<main>", &format!("<main>{}\n", header.into_string()), 1);
    report.summary.insert(0, title);
}
