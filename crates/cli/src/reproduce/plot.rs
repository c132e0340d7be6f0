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

type DrawError = DrawingAreaErrorKind<io::Error>;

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
    draw_all(&plots, &mut svg).map_err(io::Error::other)?;
    Ok(svg)
}

/// Draws the plots one below the other.
fn draw_all(plots: &[Plot<'_>], svg: &mut String) -> Result<(), DrawError> {
    let (width, height) = SIZE;
    let count = plots.len().max(1);
    let root = SVGBackend::with_string(svg, (width, height * count as u32)).into_drawing_area();
    root.fill(&WHITE)?;
    for (area, plot) in root.split_evenly((count, 1)).iter().zip(plots) {
        plot.draw(area)?;
    }
    root.present()
}

/// Returns the columns that are drawn. All curves share the y axis, so these are the columns with the unit of the first
/// numeric one, except a ratio.
fn plotted_columns(table: &Table) -> Vec<usize> {
    let mut plotted = Vec::new();
    let mut axis_unit = None;
    for (index, column) in table.columns.iter().enumerate().skip(1) {
        let is_quantity = matches!(column.unit, Unit::Number | Unit::Seconds) && column.name != "ratio";
        if is_quantity && *axis_unit.get_or_insert(column.unit) == column.unit {
            plotted.push(index);
        }
    }
    plotted
}

/// Returns the first column after the x axis that has only text. Its values name the curves.
fn name_column(table: &Table) -> Option<usize> {
    (1..table.columns.len()).find(|&column| table.rows.iter().all(|row| matches!(row[column], Cell::Text(_))))
}

/// Returns the index of `item` in `items`, to which it is added if it is missing.
fn index_or_push<T: PartialEq>(items: &mut Vec<T>, item: T) -> usize {
    if let Some(index) = items.iter().position(|known| *known == item) {
        return index;
    }
    items.push(item);
    items.len() - 1
}

impl<'a> Plot<'a> {
    fn of(table: &'a Table) -> Self {
        let mut x_labels: Vec<String> = Vec::new();
        let name_column = name_column(table);
        let plotted = plotted_columns(table);
        let mut curves: Vec<Curve> = Vec::new();
        for row in &table.rows {
            let x = index_or_push(&mut x_labels, row[0].plain());
            for &column in &plotted {
                let Cell::Number(y) = row[column] else { continue };
                let heading = &table.columns[column].name;
                let is_published = heading == "paper";
                let name = match name_column {
                    Some(name_column) => row[name_column].plain(),
                    None => heading.clone(),
                };
                let point = (x as f64, y);
                match curves.iter_mut().find(|curve| curve.name == name && curve.is_published == is_published) {
                    Some(curve) => curve.points.push(point),
                    None => curves.push(Curve { name, points: vec![point], is_published }),
                }
            }
        }
        Self { table, x_labels, curves }
    }

    /// Returns the label of a tick on the x axis. A tick between two values has none.
    fn x_label(&self, x: f64) -> String {
        let is_whole = (x - x.round()).abs() < 1e-6;
        match self.x_labels.get(x.round().max(0.0) as usize) {
            Some(label) if is_whole => label.clone(),
            _ => String::new(),
        }
    }

    fn draw(&self, area: &DrawingArea<SVGBackend<'_>, plotters::coord::Shift>) -> Result<(), DrawError> {
        let mut least = 0.0_f64;
        let mut most = 0.0_f64;
        for &(_, y) in self.curves.iter().flat_map(|curve| &curve.points) {
            least = least.min(y);
            most = most.max(y);
        }
        let right = (self.x_labels.len().max(2) - 1) as f64;
        let legend_width = 0.3 * right;
        let mut chart = ChartBuilder::on(area)
            .caption(&self.table.title, ("sans-serif", 17))
            .margin(14)
            .x_label_area_size(44)
            .y_label_area_size(56)
            .build_cartesian_2d(-0.05 * right..right + legend_width, least..most * 1.08 + f64::MIN_POSITIVE)?;
        chart
            .configure_mesh()
            .disable_x_mesh()
            .x_labels(self.x_labels.len() * 2 + 1)
            .x_label_formatter(&|x| self.x_label(*x))
            .x_desc(&self.table.columns[0].name)
            .light_line_style(TRANSPARENT)
            .draw()?;
        let mut names: Vec<&str> = Vec::new();
        for curve in &self.curves {
            // A published curve has the colour of our curve with the same name.
            let color = COLORS[index_or_push(&mut names, &curve.name) % COLORS.len()];
            let style = color.stroke_width(2);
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
