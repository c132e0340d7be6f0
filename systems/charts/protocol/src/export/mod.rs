//! Exports a chart's [published structure](Chart) to other formats. The structure may come from a declared chart
//! ([`drawing`](crate::Chart::drawing)), a protocol or a recorded run.
//!
//! ```
//! use rumormill_charts::{Chart, State, export};
//!
//! let open = State::<()>::new("open").on("SHUT").go("shut");
//! let chart = Chart::build("door").state(open).state(State::new("shut")).begin("open")?;
//! let lines = ["stateDiagram-v2", "    [*] --> open", "    open", "    shut", "    open --> shut : SHUT", ""];
//! assert_eq!(export::mermaid(&chart.drawing()).to_string(), lines.join("\n"));
//! # Ok::<(), rumormill_charts::ChartError>(())
//! ```

mod dot;
mod layout;
mod mermaid;
mod outline;
mod placement;
mod scxml;
mod svg;
#[cfg(test)]
mod tests;

use std::fmt::Display;

use rumormill_core::chart::Chart;

/// Exports a Mermaid state diagram, for Markdown pages. A final state leads to Mermaid's end marker. On a transition,
/// `(H)` stands for shallow history and `(H*)` for deep history.
#[must_use]
pub fn mermaid(chart: &Chart) -> impl Display {
    mermaid::Mermaid(chart)
}

/// Exports a graph for Graphviz's `dot`, with a cluster for each compound state.
#[must_use]
pub fn dot(chart: &Chart) -> impl Display {
    dot::Dot(chart)
}

/// Exports SCXML (W3C, 2015) without a data model: actions are omitted, and guards become comments. Characters that XML
/// does not allow in names are escaped, such as `_x0020_` for a space.
///
/// On a transition to an ancestor of the source, SCXML exits and re-enters that ancestor, but these machines do not.
#[must_use]
pub fn scxml(chart: &Chart) -> impl Display {
    scxml::Scxml(chart)
}

/// Why a chart could not be laid out.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the chart cannot be laid out: {0}")]
pub struct SvgError(String);

/// Exports an SVG image.
///
/// # Errors
/// If the states cannot be laid out.
pub fn svg(chart: &Chart) -> Result<impl Display + use<>, SvgError> {
    layout::lay_out(chart).map(svg::Svg)
}
