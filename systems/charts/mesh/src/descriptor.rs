//! The chart descriptor: a chart's structure and current state, so that a new observer sees the whole chart even while
//! it is idle. Descriptors are published on the snoop networks under their own routing keys, so Python nodes do not
//! receive them.

use std::time::Duration;

use rumormill_core::chart::Chart;
use serde::{Deserialize, Serialize};

/// The routing key of descriptors.
pub(crate) const KEY: &str = "rumormill.portrait";

/// The delay before a chart publishes its first descriptor. After that, it publishes one at each `EVERY` interval.
pub(crate) const FIRST: Duration = Duration::from_millis(250);
pub(crate) const EVERY: Duration = Duration::from_secs(3);

/// Maximum size of a descriptor. A larger chart publishes none, and is drawn from its observed transitions.
const BYTES_MAX: usize = 64 << 10;

/// The structure and current state that a chart publishes about itself.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChartDescriptor {
    /// The chart's structure.
    pub chart: Chart,
    /// The innermost active state.
    pub state: String,
}

impl ChartDescriptor {
    /// Encodes the descriptor, or returns `None` if it is too large.
    pub(crate) fn write(&self) -> Option<String> {
        serde_json::to_string(self).ok().filter(|text| text.len() <= BYTES_MAX)
    }

    /// Decodes a descriptor, or returns `None` for any other text.
    pub(crate) fn read(text: &str) -> Option<Self> {
        // Trace and spy lines rarely start with a brace, so most skip the parser.
        (text.starts_with('{') && text.len() <= BYTES_MAX).then(|| serde_json::from_str(text).ok())?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_chart_descriptors_are_encoded_and_decoded() {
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
