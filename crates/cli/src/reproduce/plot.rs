//! `--plot`: draws the tables as vertically stacked line charts, for papers and slides.

use std::io;

use plotters::prelude::*;

use super::findings::{Cell, Findings, Table, Unit};

/// The size of one chart in pixels.
const SIZE: (u32, u32) = (860, 400);

/// The Okabe-Ito (2008) palette, which is safe for red-green colour blindness.
const COLORS: [RGBColor; 6] = [
    RGBColor(0, 114, 178),
    RGBColor(213, 94, 0),
    RGBColor(0, 158, 115),
    RGBColor(204, 121, 167),
    RGBColor(86, 180, 233),
    RGBColor(230, 159, 0),
];

type Failed = DrawingAreaErrorKind<io::Error>;

/// The line chart of a table. The first column is the x axis, and each distinct value in a text column gets a curve.
struct Plot<'a> {
    table: &'a Table,
    /// The distinct values of the first column.
    x_labels: Vec<String>,
    curves: Vec<Curve>,
}

/// A named series. Its x coordinates are indices into `x_labels`.
struct Curve {
    name: String,
    points: Vec<(f64, f64)>,
    /// Whether the values are the paper's rather than ours.
    is_published: bool,
}

/// Returns an SVG document with a chart for each table that has numeric data.
pub(super) fn svg(findings: &Findings) -> io::Result<String> {
    let plots: Vec<Plot<'_>> = findings.tables.iter().map(Plot::of).filter(|plot| !plot.curves.is_empty()).collect();
    let mut svg = String::new();
    let (width, height) = SIZE;
    {
        let root = SVGBackend::with_string(&mut svg, (width, height * plots.len().max(1) as u32)).into_drawing_area();
        let draw = || -> Result<(), Failed> {
            root.fill(&WHITE)?;
            let areas = root.split_evenly((plots.len().max(1), 1));
            areas.iter().zip(&plots).try_for_each(|(area, plot)| plot.draw(area))?;
            root.present()
        };
        draw().map_err(io::Error::other)?;
    }
    Ok(svg)
}

impl<'a> Plot<'a> {
    fn of(table: &'a Table) -> Self {
        let mut x_labels: Vec<String> = Vec::new();
        let is_text = |column: &usize| table.rows.iter().all(|row| matches!(row[*column], Cell::Text(_)));
        let names = (1..table.columns.len()).find(is_text);
        // All curves share the y axis, so plot only columns with the same unit, and omit the ratio column.
        let numbers: Vec<usize> = (1..table.columns.len())
            .filter(|&column| matches!(table.columns[column].unit, Unit::Number | Unit::Seconds))
            .filter(|&column| table.columns[column].name != "ratio")
            .collect();
        let unit = numbers.first().map(|&first| table.columns[first].unit);
        let mut curves: Vec<Curve> = Vec::new();
        for row in &table.rows {
            let place = row[0].plain();
            let x = x_labels.iter().position(|known| *known == place).unwrap_or_else(|| {
                x_labels.push(place);
                x_labels.len() - 1
            });
            for &column in numbers.iter().filter(|column| Some(table.columns[**column].unit) == unit) {
                let Cell::Number(y) = row[column] else { continue };
                let (of, is_published) = (&table.columns[column].name, table.columns[column].name == "paper");
                let name = names.map_or_else(|| of.clone(), |names| row[names].plain());
                let point = (x as f64, y);
                match curves.iter_mut().find(|curve| curve.name == name && curve.is_published == is_published) {
                    Some(curve) => curve.points.push(point),
                    None => curves.push(Curve { name, points: vec![point], is_published }),
                }
            }
        }
        Self { table, x_labels, curves }
    }

    fn draw(&self, area: &DrawingArea<SVGBackend<'_>, plotters::coord::Shift>) -> Result<(), Failed> {
        let points = || self.curves.iter().flat_map(|curve| &curve.points).map(|point| point.1);
        let (least, most) = (points().fold(0.0, f64::min), points().fold(0.0, f64::max));
        let right = (self.x_labels.len().max(2) - 1) as f64;
        // Leave room for the legend on the right.
        let names = 0.3 * right;
        let mut chart = ChartBuilder::on(area)
            .caption(&self.table.title, ("sans-serif", 17))
            .margin(14)
            .x_label_area_size(44)
            .y_label_area_size(56)
            .build_cartesian_2d(-0.05 * right..right + names, least..most * 1.08 + f64::MIN_POSITIVE)?;
        let place = |x: &f64| {
            let is_whole = (x - x.round()).abs() < 1e-6;
            self.x_labels.get(x.round().max(0.0) as usize).filter(|_| is_whole).cloned().unwrap_or_default()
        };
        let mesh = &mut chart.configure_mesh();
        mesh.disable_x_mesh().x_labels(self.x_labels.len() * 2 + 1).x_label_formatter(&place);
        mesh.x_desc(&self.table.columns[0].name).light_line_style(TRANSPARENT).draw()?;
        let mut names: Vec<&str> = Vec::new();
        for curve in &self.curves {
            let nth = names.iter().position(|name| *name == curve.name).unwrap_or_else(|| {
                names.push(&curve.name);
                names.len() - 1
            });
            let style = COLORS[nth % COLORS.len()].stroke_width(2);
            if curve.is_published {
                chart.draw_series(DashedLineSeries::new(curve.points.iter().copied(), 5, 5, style))?;
                continue;
            }
            let line = LineSeries::new(curve.points.iter().copied(), style).point_size(3);
            let sample = move |(x, y)| PathElement::new([(x, y), (x + 18, y)], style);
            chart.draw_series(line)?.label(&curve.name).legend(sample);
        }
        if self.curves.iter().any(|curve| curve.is_published) {
            let dashes = DashedLineSeries::new([(0.0, 0.0)], 5, 5, BLACK.stroke_width(1));
            let sample = |(x, y)| PathElement::new([(x, y), (x + 5, y)], BLACK.stroke_width(2));
            chart.draw_series(dashes)?.label("dashed: the paper").legend(sample);
        }
        chart.configure_series_labels().background_style(WHITE.mix(0.85)).border_style(BLACK.mix(0.3)).draw()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plot_separates_measured_and_published_curves() {
        let columns =
            [("links", Unit::Plain), ("policy", Unit::Plain), ("ours", Unit::Number), ("paper", Unit::Number)];
        let mut table = Table::new("Cost <beside>", &columns);
        for (links, name, paper) in [(2, "random", 2.9.into()), (2, "mesh", Cell::Nothing), (3, "random", 2.7.into())] {
            table.row([Cell::from(links), name.into(), 1.5.into(), paper]);
        }
        let plot = Plot::of(&table);
        let curves: Vec<_> =
            plot.curves.iter().map(|curve| (&*curve.name, curve.is_published, curve.points.len())).collect();
        assert_eq!(curves, [("random", false, 2), ("random", true, 2), ("mesh", false, 1)]);
        assert_eq!(plot.x_labels, ["2", "3"]);
        let words = Table::new("Nothing to draw", &[("name", Unit::Plain), ("says", Unit::Plain)]);
        let svg = svg(&Findings { tables: vec![table, words], notes: Vec::new() }).unwrap();
        assert!(svg.starts_with("<svg") && svg.trim_end().ends_with("</svg>"));
        for part in ["Cost &lt;beside&gt;", "random", "mesh", "dashed: the paper"] {
            assert!(svg.contains(part), "no {part} in {svg}");
        }
        assert!(!svg.contains("Nothing to draw"));
    }
}
