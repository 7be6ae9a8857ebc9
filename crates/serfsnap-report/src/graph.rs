//! Draws the contact graph of a fleet: a box for each island, and an arrow for each contact.
//!
//! Arrows point to the right or, on a phone, to the bottom.
//! Graphs that would be too large or too dense to read are not drawn; `matrix` can show any fleet.

mod layout;
mod links;
mod picture;
mod route;

use maud::{Markup, html};
use serfsnap_analysis::fleet::Comparison;
use serfsnap_files::output::escape::{cut, shown};

pub(crate) use self::picture::Detail;
use crate::graph::layout::{Layout, Place, ring};
use crate::graph::picture::{DOT, Label, Picture};
use crate::graph::route::{At, Route};
use crate::html::tenths;

/// Maximum number of agents, and of islands, in a graph. For larger fleets, islands are drawn without their agents.
const MAX_AGENTS: usize = 12;
/// Maximum number of arrows; more are indistinguishable.
const MAX_ARROWS: usize = 40;
/// Maximum width; the browser would shrink the names of a wider graph until they are illegible.
const MAX_WIDTH: f64 = 1000.0;

/// Draws the graph for wide pages and for phones, with as much detail as is legible.
pub(crate) fn both(comparison: &Comparison) -> Option<(Detail, Markup)> {
    let agents = comparison.agents.len() <= MAX_AGENTS;
    let agents =
        agents.then(|| Picture::new(comparison, Detail::Agents)).filter(Picture::is_legible);
    let picture = agents.or_else(|| {
        // A single box would show no contacts.
        let islands = (2..=MAX_AGENTS).contains(&comparison.islands.len());
        islands.then(|| Picture::new(comparison, Detail::Islands)).filter(Picture::is_legible)
    })?;
    Some((picture.detail, html! { (picture.draw("wide", true)) (picture.draw("narrow", false)) }))
}

impl Picture<'_> {
    fn is_legible(&self) -> bool {
        let arrows = match self.detail {
            // Contacts in both directions share an arrow.
            Detail::Agents => self.contacts().count(),
            Detail::Islands => self.arrows.len(),
        };
        arrows <= MAX_ARROWS && self.layout(true).width <= MAX_WIDTH
    }

    fn draw(&self, class: &str, across: bool) -> Markup {
        let layout = self.layout(across);
        let dots = self.dots(&layout);
        let links = self.links(&layout, &dots);
        // Arrows can pass outside all boxes, so they can enlarge the picture.
        let places =
            || links.iter().flat_map(|(.., route)| route.places()).map(|at| layout.turn(at));
        let extent = |size: f64, at: fn(At) -> f64| {
            let least = places().map(at).fold(0.0, |least, at| f64::min(least, at - 4.0));
            (least, places().map(at).fold(size, |most, at| f64::max(most, at + 4.0)) - least)
        };
        let (left, width) = extent(layout.width, |at| at.0);
        let (top, height) = extent(layout.height, |at| at.1);
        html! {
            svg class={ "plot " (class) " graph" } role="img" aria-label="contacts between agents"
                viewBox=(format!("{left:.0} {top:.0} {width:.0} {height:.0}")) font-size="13" {
                defs {
                    marker id={ "to-" (class) } viewBox="0 0 8 8" refX="7" refY="4" markerWidth="7" markerHeight="7"
                        orient="auto-start-reverse" {
                        path d="M0 .8 7.4 4 0 7.2z" fill="var(--muted)" {}
                    }
                }
                @for (island, place) in layout.places.iter().enumerate() { (self.island(*place, island)) }
                @for (from, to, route) in &links { (arrow(class, &path(&layout, route), Some((*from, *to)), false)) }
                @if self.detail == Detail::Agents { (self.agents(class, &dots)) }
            }
        }
    }

    fn island(&self, place: Place, island: usize) -> Markup {
        let Place { x, y, width, height } = place;
        let alone = !self.comparison.islands.leads_out[island] && self.comparison.islands.len() > 1;
        let stroke = if alone { "--failed" } else { "--rule" };
        let members = &self.comparison.islands.members[island];
        let name = cut(&shown(&self.comparison.agents[members[0]].name), 18).into_owned();
        let more = match members.len() {
            1 => "alone".to_owned(),
            agents => format!("and {} more", agents - 1),
        };
        let at = |below| Label { at: (x + width / 2.0, y + below), anchor: "middle" };
        html! {
            rect data-island=(island) x=(tenths(x)) y=(tenths(y)) width=(tenths(width)) height=(tenths(height)) rx="10"
                fill="var(--card)" stroke={ "var(" (stroke) ")" } {}
            @if self.detail == Detail::Islands { (label(at(22.0), &name, "--ink")) (label(at(40.0), &more, "--muted")) }
        }
    }

    /// Returns the position of the dot and of the name of each agent.
    fn dots(&self, layout: &Layout) -> Vec<(At, Label)> {
        let mut dots = vec![((0.0, 0.0), Label::default()); self.comparison.agents.len()];
        for (place, members) in layout.places.iter().zip(&self.comparison.islands.members) {
            let (middle, ring) = (place.middle(), ring(members.len()));
            if members.len() == 1 && !layout.across {
                // Arrows arrive from above and leave downwards, so the name is beside the dot.
                let x = place.x + 20.0;
                let name = Label { at: (x + 14.0, middle.1 + 4.5), anchor: "start" };
                dots[members[0]] = ((x, middle.1), name);
                continue;
            }
            for (number, agent) in members.iter().enumerate() {
                #[expect(clippy::cast_precision_loss, reason = "there are few")]
                let (number, all) = (number as f64, members.len() as f64);
                // The ring is rotated slightly, so that no dot is in line with the outgoing arrow of another.
                let part = if members.len().is_multiple_of(2) { 4.0 } else { 8.0 };
                let turn = (number + 1.0 / part) / all * std::f64::consts::TAU;
                let rise = if members.len() > 1 { 0.0 } else { 9.0 };
                let (x, y) = (middle.0 + ring * turn.sin(), middle.1 - rise - ring * turn.cos());
                // Names are outside the ring, because arrows cross its inside.
                let below = if y < middle.1 - 20.0 { -14.0 } else { 23.0 };
                dots[*agent] = ((x, y), Label { at: (x, y + below), anchor: "middle" });
            }
        }
        dots
    }

    /// Draws the agents, and the arrows between agents of one island.
    fn agents(&self, class: &str, dots: &[(At, Label)]) -> Markup {
        let of = &self.comparison.islands.of;
        html! {
            @for (from, to, back) in self.contacts().filter(|(from, to, _)| of[*from] == of[*to]) {
                @let (from, to) = (dots[from].0, dots[to].0);
                (arrow(class, &bent(short_of(to, from), short_of(from, to)), None, back))
            }
            @for (owner, ((x, y), name)) in self.comparison.agents.iter().zip(dots) {
                circle cx=(tenths(*x)) cy=(tenths(*y)) r=(DOT) fill="var(--alive)" {}
                (label(*name, &cut(&shown(&owner.name), 14), "--ink"))
            }
        }
    }
}

/// Returns the end of a line that stops just before the dot at `to`.
fn short_of(from: (f64, f64), to: (f64, f64)) -> (f64, f64) {
    let (dx, dy) = (to.0 - from.0, to.1 - from.1);
    let length = dx.hypot(dy).max(1.0);
    let part = ((length - DOT - 4.0) / length).max(0.0);
    (from.0 + dx * part, from.1 + dy * part)
}

/// Returns a slightly curved path, so that parallel arrows do not cover each other.
fn bent((x1, y1): At, (x2, y2): At) -> String {
    let (dx, dy) = (x2 - x1, y2 - y1);
    let bend = 0.13;
    let (cx, cy) = (f64::midpoint(x1, x2) + dy * bend, f64::midpoint(y1, y2) - dx * bend);
    format!("M{x1:.1} {y1:.1}Q{cx:.1} {cy:.1} {x2:.1} {y2:.1}")
}

fn path(layout: &Layout, route: &Route) -> String {
    let point = |at| {
        let (x, y) = layout.turn(at);
        format!("{x:.1} {y:.1}")
    };
    let curves = route.curves.iter().map(|curve| curve.map(point).join(" "));
    curves.fold(format!("M{}", point(route.start)), |path, curve| path + "C" + &curve)
}

/// Draws an arrow inside an island or between two islands, with a second head if it also leads back.
fn arrow(class: &str, path: &str, islands: Option<(usize, usize)>, back: bool) -> Markup {
    let head = format!("url(#to-{class})");
    let (from, to) = islands.unzip();
    html! {
        path d=(path) fill="none" stroke="var(--muted)" stroke-opacity=".7" marker-end=(head)
            marker-start=[back.then_some(&head)] data-from=[from] data-to=[to] {}
    }
}

/// Draws a text with an outline in the background colour, so that it is legible on top of an arrow.
fn label(Label { at: (x, y), anchor }: Label, text: &str, colour: &str) -> Markup {
    html! {
        text x=(tenths(x)) y=(tenths(y)) text-anchor=(anchor) fill={ "var(" (colour) ")" } paint-order="stroke"
            stroke="var(--card)" stroke-width="4" stroke-linejoin="round" { (text) }
    }
}
