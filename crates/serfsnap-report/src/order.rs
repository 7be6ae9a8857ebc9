//! The start order in the report about a fleet.

use maud::html;
use serfsnap_analysis::fleet::{Comparison, Connectivity, Fleet, caution, finds, join_command};
use serfsnap_files::output::escape::shown_name;

use crate::html::{self, name};
use crate::page::Page;
use crate::tables::{MAX_LISTED, more};

/// Adds the start order for agents in several pools.
pub(crate) fn common(page: &mut Page, fleet: &Fleet) {
    if fleet.verdict() == Connectivity::Whole || fleet.forbids_start() {
        return;
    }
    let node = |pool: usize, agent: usize| name(&fleet.pools[pool].agents[agent].name);
    let steps = html! {
        ol.steps {
            @for step in fleet.start_order.steps.iter().take(MAX_LISTED) {
                @let (pool, agent) = step.places[0];
                @let pools = step.places.iter().map(|(pool, _)| fleet.pools[*pool].pool.to_string());
                li { (node(pool, agent)) small { (pools.collect::<Vec<_>>().join(", ")) } }
            }
        }
        @for join in fleet.start_order.joins.iter().take(MAX_LISTED) {
            p { "Then run on " (node(join.pool, join.agent)) ": " (html::command(&join_command(fleet, join))) }
            @if let Some(caution) = caution(&fleet.pools[join.pool]) { p { (html::sentence(&caution)) "." } }
        }
    };
    let about = format!(
        "For all pools. Start the agents one by one, and wait until each has joined.{}",
        more(fleet.start_order.steps.len())
    );
    page.section("Start order for all pools", &about, &steps);
}

/// Adds the start order of one pool.
pub(crate) fn of_pool(page: &mut Page, comparison: &Comparison) {
    // Other fleets have their order only in the table of all agents.
    if comparison.assumptions.retrying
        || comparison.verdict() == Connectivity::Whole
        || comparison.obstacle.is_some()
    {
        return;
    }
    let steps = html! {
        ol.steps {
            @for (step, agent) in comparison.order.iter().take(MAX_LISTED).enumerate() {
                @let owner = &comparison.agents[*agent];
                li {
                    (name(&owner.name))
                    small.name { (shown_name(owner.addr.as_deref().unwrap_or(b"address unknown"))) }
                    small { "finds " (finds(comparison, *agent, |other| comparison.order[..step].contains(&other))) }
                }
            }
        }
    };
    let about = html! {
        "Start the agents one by one, and wait until each has joined."
        @if comparison.order.len() > MAX_LISTED {
            " The first " (MAX_LISTED) " of " (comparison.order.len()) "; the column Step in the last table has all."
        }
    };
    page.section("Start order", &about, &steps);
}
