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

mod arrange;
mod dot;
mod layout;
mod mermaid;
mod outline;
mod scxml;
mod svg;
#[cfg(test)]
mod tests;

use std::fmt::Display;

use rumormill_core::chart::Chart;

/// A state diagram of Mermaid's, as Markdown pages show it. A state that is an end leads to Mermaid's end; `(H)` at a transition
/// stands for shallow history, and `(H*)` for deep.
#[must_use]
pub fn mermaid(chart: &Chart) -> impl Display {
    mermaid::Mermaid(chart)
}

/// A graph for Graphviz's `dot`, with a cluster for each state that has others in it.
#[must_use]
pub fn dot(chart: &Chart) -> impl Display {
    dot::Dot(chart)
}

/// SCXML (W3C, 2015), without a data model: actions are left out, and where a guard stands there is a comment. Names that XML
/// does not allow have characters such as `_x0020_` for a space.
///
/// SCXML leaves and enters again a state around the source to which a transition leads; the machines here stay in it.
#[must_use]
pub fn scxml(chart: &Chart) -> impl Display {
    scxml::Scxml(chart)
}

/// A chart for which there is no picture.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the chart cannot be laid out: {0}")]
pub struct SvgError(String);

/// A picture, as browsers show it.
///
/// # Errors
/// When its states cannot be laid out.
pub fn svg(chart: &Chart) -> Result<impl Display + use<>, SvgError> {
    layout::lay_out(chart).map(svg::Svg)
}
