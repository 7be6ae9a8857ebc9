//! Draws the plots as SVG, with logarithmic axes: linear growth is a straight line with the slope of the grid, and the
//! distance between two lines is a ratio.

use plotters::prelude::{
    ChartBuilder, Circle, IntoDrawingArea, IntoFont, IntoLogRange, LineSeries, PathElement,
    RGBColor, SVGBackend, Text,
};
use plotters::style::{Color, ShapeStyle};

use crate::Outcome;
use crate::score::Plot;

const SIZE: (u32, u32) = (760, 360);
/// These colours are readable on a white and on a dark page.
const INK: RGBColor = RGBColor(0x6e, 0x77, 0x81);
const COLOURS: [RGBColor; 2] = [RGBColor(0x2f, 0x81, 0xf7), RGBColor(0xd1, 0x70, 0x2a)];
/// Space for the name of a curve, to the right of its last point.
const NAMES: u32 = 170;
/// The height of a name in pixels.
const LINE: i32 = 18;

/// Draws each curve as a line through the medians, with vertical bars from the minimum to the maximum.
pub(crate) fn svg(plot: &Plot) -> Outcome<String> {
    let points = || plot.curves.iter().flat_map(|curve| &curve.points);
    let costs = || points().flat_map(|(_, spread)| [spread.min(), spread.max()]);
    let (mut least, mut most) = (f64::INFINITY, 0.0_f64);
    costs().for_each(|cost| (least, most) = (least.min(cost), most.max(cost)));
    let nodes = || points().map(|&(nodes, _)| nodes as f64);
    let (few, many) = (nodes().fold(f64::INFINITY, f64::min), nodes().fold(0.0, f64::max));

    let mut svg = String::new();
    let area = SVGBackend::with_string(&mut svg, SIZE).into_drawing_area();
    let mut chart = ChartBuilder::on(&area)
        .caption(plot.title, ("sans-serif", 20).into_font().color(&INK))
        .margin(8)
        .margin_right(NAMES)
        .x_label_area_size(44)
        .y_label_area_size(76)
        .build_cartesian_2d(
            (few * 0.8..many * 1.25).log_scale(),
            (least * 0.6..most * 1.6).log_scale(),
        )?;
    let text = || ("sans-serif", 15).into_font().color(&INK);
    chart
        .configure_mesh()
        .axis_style(INK.mix(0.6))
        .bold_line_style(INK.mix(0.3))
        .light_line_style(INK.mix(0.0))
        .label_style(text())
        .x_desc("nodes")
        .x_label_formatter(&|&nodes| count(nodes))
        .y_label_formatter(&|&cost| plot.unit.show_round(cost))
        .draw()?;
    // If two curves end at the same height, moves the second name so that it does not cover the first.
    let mut taken = -LINE;
    for (curve, colour) in plot.curves.iter().zip(COLOURS) {
        let line = ShapeStyle { color: colour.to_rgba(), filled: true, stroke_width: 2 };
        let medians =
            || curve.points.iter().map(|(nodes, spread)| (*nodes as f64, spread.median()));
        chart.draw_series(LineSeries::new(medians(), line))?;
        chart.draw_series(medians().map(|at| Circle::new(at, 3, line)))?;
        chart.draw_series(curve.points.iter().map(|(nodes, spread)| {
            let nodes = *nodes as f64;
            PathElement::new([(nodes, spread.min()), (nodes, spread.max())], line)
        }))?;
        let (nodes, cost) = medians().next_back().ok_or("a curve without points")?;
        let (x, mut y) = chart.backend_coord(&(nodes, cost));
        if (y - taken).abs() < LINE {
            y = taken + if y < taken { -LINE } else { LINE };
        }
        taken = y;
        let name = ("sans-serif", 16).into_font().color(&colour);
        area.draw(&Text::new(curve.name, (x + 12, y - 8), name))?;
    }
    area.present()?;
    drop(chart);
    drop(area);
    Ok(svg)
}

/// Formats a number of nodes, such as `10,000` or `1 million`.
fn count(nodes: f64) -> String {
    if nodes >= 1e6 {
        format!("{:.0} million", nodes / 1e6)
    } else {
        format!("{:.0},000", nodes / 1e3)
    }
}
