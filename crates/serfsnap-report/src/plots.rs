//! Draws plots as SVG with the plotters crate.
//!
//! The colours of the page are CSS variables, so that plots follow its light or dark theme. Plotters needs RGB values, so
//! it draws with unique placeholder colours, which are then replaced by the variables.

use std::error::Error;
use std::fmt::Display;
use std::ops::Range;

use maud::{Markup, PreEscaped, html};
use plotters::coord::Shift;
use plotters::prelude::{
    AreaSeries, ChartBuilder, ChartContext, DrawingArea, IntoDrawingArea, IntoFont, LineSeries,
    PathElement, RGBColor, Rectangle, SVGBackend, Text,
};
use plotters::style::text_anchor::{HPos, Pos, VPos};
use plotters::style::{Color, TextStyle};
use serfsnap_files::output::escape::{cut, shown};
use serfsnap_files::snapshot::clock::Clock;

use crate::axis::{Curve, Scale, XAxis, float, whole};
use crate::html::number;
use crate::samples::Point;
use crate::timeline::Bytes;

/// Each colour of the page and its placeholder.
const COLOURS: [(&str, RGBColor); 9] = [
    ("--ink", RGBColor(1, 0, 1)),
    ("--muted", RGBColor(1, 0, 2)),
    ("--rule", RGBColor(1, 0, 3)),
    ("--alive", RGBColor(1, 0, 4)),
    ("--failed", RGBColor(1, 0, 5)),
    ("--bad", RGBColor(1, 0, 6)),
    ("--dead", RGBColor(1, 0, 7)),
    ("--frame", RGBColor(1, 0, 8)),
    ("--clock", RGBColor(1, 0, 9)),
];
const MUTED: RGBColor = COLOURS[1].1;
const RULE: RGBColor = COLOURS[2].1;
const ALIVE: RGBColor = COLOURS[3].1;
const FAILED: RGBColor = COLOURS[4].1;
const BAD: RGBColor = COLOURS[5].1;
const DEAD: RGBColor = COLOURS[6].1;
const FRAME: RGBColor = COLOURS[7].1;
const CLOCK: RGBColor = COLOURS[8].1;

/// Font size in plotters, which measures the whole box; the letters are a fifth smaller.
const FONT: u32 = 16;

type Area<'a> = DrawingArea<SVGBackend<'a>, Shift>;
type Drawn = Result<(), Box<dyn Error>>;

/// Draws a plot for wide pages and one for phones; the style sheet shows the one that fits.
fn both(title: &str, height: u32, draw: impl Fn(&Area<'_>, bool) -> Drawn) -> Markup {
    html! {
        (one(title, "plot wide", (920, height), |area| draw(area, false)))
        (one(title, "plot narrow", (360, height), |area| draw(area, true)))
    }
}

fn one(title: &str, class: &str, size: (u32, u32), draw: impl Fn(&Area<'_>) -> Drawn) -> Markup {
    let mut svg = String::new();
    let area = SVGBackend::with_string(&mut svg, size).into_drawing_area();
    let drawn = draw(&area).and_then(|()| Ok(area.present()?));
    drop(area);
    if let Err(error) = drawn {
        return html! { p { "This plot cannot be drawn: " (error.to_string()) ". The tables have the same data." } };
    }
    let inner = svg.split_once('>').and_then(|(_, rest)| rest.rsplit_once("</svg>"));
    // Plotters has escaped its texts.
    let inner = PreEscaped(themed(inner.map_or("", |(inner, _)| inner)));
    html! { svg class=(class) role="img" aria-label=(title) viewBox={ "0 0 " (size.0) " " (size.1) } { (inner) } }
}

fn themed(svg: &str) -> String {
    let mut svg = svg.to_owned();
    for (variable, RGBColor(red, green, blue)) in COLOURS {
        let colour = format!("\"#{red:02X}{green:02X}{blue:02X}\"");
        svg = svg.replace(&colour, &format!("\"var({variable})\""));
    }
    svg.replace("font-family=\"sans-serif\" ", "").replace(" opacity=\"1\"", "")
}

fn font(colour: RGBColor) -> TextStyle<'static> {
    ("sans-serif", FONT).into_font().color(&colour)
}

fn top(curves: &[&Curve]) -> f64 {
    let values = curves.iter().flat_map(|curve| curve.iter().map(|point| point.1));
    values.fold(1.0, f64::max) * 1.08
}

type Chart<'a, 'b> = ChartContext<
    'a,
    SVGBackend<'b>,
    plotters::prelude::Cartesian2d<
        plotters::coord::types::RangedCoordf64,
        plotters::coord::types::RangedCoordf64,
    >,
>;

/// The labels of an axis: its title, their maximum number and their format.
type Labels<'a> = (&'a str, usize, &'a dyn Fn(&f64) -> String);

fn chart<'a, 'b>(
    area: &'a Area<'b>,
    x: Range<f64>,
    y: Range<f64>,
    (x_title, x_labels, x_label): Labels<'_>,
    (y_title, y_labels, y_label): Labels<'_>,
) -> Result<Chart<'a, 'b>, Box<dyn Error>> {
    // Plotters would rotate the title, which is hard to read.
    area.draw(&Text::new(y_title.to_owned(), (4, 2), font(MUTED)))?;
    let longest = y_label(&y.end.floor()).len().max(5);
    let mut chart = ChartBuilder::on(area)
        .margin_top(28)
        .margin_right(18)
        .margin_bottom(2)
        .x_label_area_size(46)
        .y_label_area_size(u32::try_from(longest * 8 + 12)?)
        .build_cartesian_2d(x, y)?;
    chart
        .configure_mesh()
        .disable_x_mesh()
        .light_line_style(RULE.mix(0.0))
        .bold_line_style(RULE)
        .axis_style(RULE)
        .set_all_tick_mark_size(3)
        .x_labels(x_labels)
        .y_labels(y_labels)
        .x_label_formatter(x_label)
        .y_label_formatter(y_label)
        .label_style(font(MUTED))
        .x_desc(x_title)
        .axis_desc_style(font(MUTED))
        .draw()?;
    Ok(chart)
}

/// Plots the numbers of alive and failed nodes.
pub(crate) fn nodes(points: &[Point]) -> Markup {
    both("alive and failed nodes", 300, |area, narrow| {
        let x_axis = XAxis::new(points, if narrow { 4 } else { 8 });
        let alive = x_axis.curve(points, |point| point.alive);
        let min_alive = x_axis.curve(points, |point| point.min_alive);
        let failed = x_axis.curve(points, |point| point.failed);
        let x_label = |at: &f64| x_axis.scale.label(x_axis.axis, *at);
        let y_label = |value: &f64| if_whole(*value, number);
        let x = (x_axis.axis.title(), x_axis.scale.labels, &x_label as _);
        let y = 0.0..top(&[&alive, &failed]);
        let mut chart = chart(area, x_axis.range.clone(), y, x, ("nodes", 5, &y_label))?;
        chart.draw_series(AreaSeries::new(alive.iter().copied(), 0.0, ALIVE.mix(0.12)))?;
        // The minimum is visible if a point covers several lines.
        chart.draw_series(LineSeries::new(min_alive.iter().copied(), ALIVE.mix(0.35)))?;
        chart.draw_series(LineSeries::new(alive.iter().copied(), ALIVE.stroke_width(2)))?;
        if points.iter().any(|point| point.failed > 0) {
            chart.draw_series(LineSeries::new(failed.iter().copied(), FAILED.stroke_width(2)))?;
        }
        Ok(())
    })
}

/// Plots one of the clocks.
pub(crate) fn clock(points: &[Point], clock: Clock) -> Markup {
    let title = clock.title();
    one(title, "plot", (360, 210), |area| {
        let x_axis = XAxis::new(points, 4);
        let times = x_axis.curve(points, |point| point.clocks[clock as usize]);
        let x_label = |at: &f64| x_axis.scale.label(x_axis.axis, *at);
        let y_label = |value: &f64| if_whole(*value, number);
        let x = (x_axis.axis.title(), x_axis.scale.labels, &x_label as _);
        let y = 0.0..top(&[&times]);
        let mut chart = chart(area, x_axis.range.clone(), y, x, ("Lamport time", 3, &y_label))?;
        chart.draw_series(LineSeries::new(times.iter().copied(), CLOCK.stroke_width(2)))?;
        Ok(())
    })
}

/// Formats a label only if it is a whole number, because there are no fractions of nodes.
fn if_whole(value: f64, label: impl Fn(u64) -> String) -> String {
    if (value - value.round()).abs() < 0.001 { label(whole(value)) } else { String::new() }
}

/// Plots which bytes are live, and which have findings.
pub(crate) fn bytes(bytes: &Bytes, end: u64) -> Markup {
    both("live and dead bytes", 230, |area, narrow| {
        let powers = (0..50).map(|power| 1 << power);
        let scale = Scale::new(end.max(1), if narrow { 4 } else { 9 }, powers);
        let x = 0.0..scale.place(end.max(1));
        let x_label = |at: &f64| super::html::size(whole(*at * float(scale.unit)));
        let y_label = |share: &f64| {
            if *share < 0.0 { String::new() } else { format!("{:.0} %", share * 100.0) }
        };
        let place = ("position in the file", scale.labels, &x_label as _);
        let mut chart = chart(area, x, -0.16..1.0, place, ("share of bytes", 3, &y_label))?;
        let step = bytes.all.step;
        let mut boxes = Vec::new();
        for (at, all) in (0u64..).zip(&bytes.all.bars).filter(|(_, all)| **all > 0) {
            let of = |bars: &[u64]| bars.get(usize::try_from(at).unwrap_or(0)).copied();
            let share = |bars: &[u64]| float(of(bars).unwrap_or(0)) / float(*all);
            let (left, right) = (scale.place(at * step), scale.place(((at + 1) * step).min(end)));
            let (live, frame) = (share(&bytes.live.bars), share(&bytes.frame.bars));
            let mut bar = |from: f64, to: f64, colour: RGBColor| {
                if to > from {
                    boxes.push(Rectangle::new([(left, from), (right, to)], colour.filled()));
                }
            };
            bar(0.0, live, ALIVE);
            bar(live, live + frame, FRAME);
            bar((live + frame).min(1.0), 1.0, DEAD);
            if of(&bytes.damaged.bars).unwrap_or(0) > 0 {
                bar(-0.14, -0.05, BAD);
            }
        }
        chart.draw_series(boxes)?;
        Ok(())
    })
}

/// Plots how often each flapping node was lost.
pub(crate) fn flapping(nodes: &[(&[u8], u32)]) -> Markup {
    const ROW: u32 = 26;
    const TITLES: u32 = 24;
    let rows = u32::try_from(nodes.len()).unwrap_or(u32::MAX);
    both("flapping nodes", TITLES + rows * ROW + 8, |area, narrow| {
        let (width, _) = area.dim_in_pixel();
        let columns = if narrow { 15 } else { 30 };
        let longest = nodes.iter().map(|(name, _)| shown(name).chars().count()).max();
        let names = u32::try_from(longest.unwrap_or(0).clamp(4, columns) * 9 + 18)?;
        let most = nodes.iter().map(|(_, losses)| *losses).max().unwrap_or(1).max(1);
        let text = |x: u32, middle: i32, text: &dyn Display, hpos| -> Drawn {
            let style = font(MUTED).pos(Pos::new(hpos, VPos::Center));
            Ok(area.draw(&Text::new(text.to_string(), (i32::try_from(x)?, middle), style))?)
        };
        text(names - 10, 10, &"node", HPos::Right)?;
        text(names, 10, &"losses", HPos::Left)?;
        for (row, (name, losses)) in (0..).zip(nodes) {
            let middle = i32::try_from(TITLES + row * ROW + ROW / 2 + 4)?;
            text(names - 10, middle, &cut(&shown(name), columns), HPos::Right)?;
            let length = (width - names - 60) * losses / most;
            let corners = [
                (i32::try_from(names)?, middle - 7),
                (i32::try_from(names + length.max(2))?, middle + 7),
            ];
            area.draw(&Rectangle::new(corners, FAILED.filled()))?;
            text(names + length.max(2) + 8, middle, losses, HPos::Left)?;
        }
        let base = i32::try_from(names)?;
        let line =
            [(base, i32::try_from(TITLES)?), (base, i32::try_from(TITLES + rows * ROW + 4)?)];
        Ok(area.draw(&PathElement::new(line.to_vec(), RULE))?)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_colours_follow_the_theme() {
        let point = |line| Point { line, alive: line % 7, clocks: [line; 3], ..Point::default() };
        let points: Vec<_> = (1..500).map(point).collect();
        let svg = nodes(&points).0
            + &clock(&points, Clock::Event).0
            + &flapping(&[(b"<a>", 3), (b"b", 1)]).0;
        assert!(!svg.contains("\"#"), "{}", &svg[svg.find("\"#").unwrap_or(0)..][..60]);
        assert!(svg.contains("var(--alive)") && svg.contains("&lt;a&gt;"));
        assert_eq!(svg.matches("<svg").count(), svg.matches("</svg>").count());
        assert_eq!(svg.matches("<svg").count(), 5, "for wide pages and for phones");
    }

    #[test]
    fn empty_plots_are_drawn() {
        assert!(nodes(&[]).0.contains("<svg"));
        assert!(flapping(&[]).0.contains("<svg"));
    }
}
