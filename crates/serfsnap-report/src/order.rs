//! The start order in the report about a fleet.

use maud::html;
use serfsnap_analysis::fleet::{Connectivity, Fleet, Survey, finds, join_command};
use serfsnap_files::output::escape::shown_name;

use crate::html::{self, name};
use crate::page::Page;
use crate::tables::{MAX_LISTED, more};

/// Adds the start order for agents in several pools.
pub(crate) fn common(page: &mut Page, survey: &Survey) {
    if survey.verdict() == Connectivity::Whole {
        return;
    }
    let node = |pool: usize, agent: usize| name(&survey.pools[pool].owners[agent].name);
    let steps = html! {
        ol.steps {
            @for step in survey.start_order.steps.iter().take(MAX_LISTED) {
                @let (pool, agent) = step.places[0];
                @let pools = step.places.iter().map(|(pool, _)| survey.pools[*pool].pool.to_string());
                li { (node(pool, agent)) small { (pools.collect::<Vec<_>>().join(", ")) } }
            }
        }
        @for join in survey.start_order.joins.iter().take(MAX_LISTED) {
            p { "Then run on " (node(join.pool, join.agent)) ": " (html::command(&join_command(survey, join))) }
        }
    };
    let about = format!(
        "For all pools. Start the agents one by one, and wait until each has joined.{}",
        more(survey.start_order.steps.len())
    );
    page.section("Start order for all pools", &about, &steps);
}

/// Adds the start order of one pool.
pub(crate) fn of_pool(page: &mut Page, fleet: &Fleet) {
    // Other fleets have their order only in the table of all agents.
    if fleet.assumptions.retrying || fleet.verdict() == Connectivity::Whole {
        return;
    }
    let steps = html! {
        ol.steps {
            @for (step, agent) in fleet.order.iter().take(MAX_LISTED).enumerate() {
                @let owner = &fleet.owners[*agent];
                li {
                    (name(&owner.name))
                    small.name { (shown_name(owner.addr.as_deref().unwrap_or(b"address unknown"))) }
                    small { "finds " (finds(fleet, *agent, |other| fleet.order[..step].contains(&other))) }
                }
            }
        }
    };
    let about = html! {
        "Start the agents one by one, and wait until each has joined."
        @if fleet.order.len() > MAX_LISTED {
            " The first " (MAX_LISTED) " of " (fleet.order.len()) "; the column Step in the last table has all."
        }
    };
    page.section("Start order", &about, &steps);
}
