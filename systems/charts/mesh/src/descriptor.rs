//! The chart descriptor: a chart's structure and current state, so that a new observer sees the whole chart even while
//! it is idle. Descriptors are published on the snoop networks under their own routing keys, so Python nodes do not
//! receive them.

use std::time::Duration;

use rumormill_core::chart::Chart;
use serde::{Deserialize, Serialize};

/// The key under which portraits are said.
pub(crate) const KEY: &str = "rumormill.portrait";

/// When a chart shows itself first, and how often from then on.
pub(crate) const FIRST: Duration = Duration::from_millis(250);
pub(crate) const EVERY: Duration = Duration::from_secs(3);

/// Bytes of a portrait, at most: charts that are larger show themselves to nobody, and are drawn of what they do.
const BYTES_MAX: usize = 64 << 10;

/// The structure and current state that a chart publishes about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChartDescriptor {
    /// Its structure.
    pub chart: Chart,
    /// The innermost state in which it is.
    pub state: String,
}

impl ChartDescriptor {
    /// The text that travels; none when it is too long.
    pub(crate) fn write(&self) -> Option<String> {
        serde_json::to_string(self).ok().filter(|text| text.len() <= BYTES_MAX)
    }

    /// What such a text shows; none when it is a line, or anything else.
    pub(crate) fn read(text: &str) -> Option<Self> {
        // Lines of traces and spies begin otherwise: most are not looked at further.
        (text.starts_with('{') && text.len() <= BYTES_MAX).then(|| serde_json::from_str(text).ok())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn portraits_come_back_and_lines_are_none() {
        let chart = Chart::new("light", "red").state("red").state_in("red", "deep").transition("red", "deep", "GO");
        let mut descriptor = ChartDescriptor { chart, state: "red".into() };
        assert_eq!(ChartDescriptor::read(&descriptor.write().unwrap()), Some(descriptor.clone()));
        for text in ["", "[now] [east] e->GO() red->green", "east GO:red", "{", "{}", "{\"chart\":1}"] {
            assert_eq!(ChartDescriptor::read(text), None, "{text}");
        }
        descriptor.state = "x".repeat(BYTES_MAX);
        assert_eq!(descriptor.write(), None);
    }
}
