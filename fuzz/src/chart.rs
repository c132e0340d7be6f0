//! Fuzzes every export format with untrusted statechart structures, such as those in recorded runs.

use rumormill_charts::export;
use rumormill_core::chart::Chart;

/// Parses the input as a chart in JSON, and exports it.
///
/// # Panics
/// When a chart does not round-trip through JSON, or exporting it panics.
pub fn chart(bytes: &[u8]) {
    let Ok(chart) = serde_json::from_slice::<Chart>(bytes) else { return };
    assert_eq!(serde_json::from_slice::<Chart>(&encode(&chart)).ok().as_ref(), Some(&chart));
    let _ = [export::mermaid(&chart).to_string(), export::dot(&chart).to_string(), export::scxml(&chart).to_string()];
    let _ = export::svg(&chart).map(|svg| svg.to_string());
}

/// Returns the seed corpus: valid and malformed charts.
#[must_use]
pub fn samples() -> Vec<Vec<u8>> {
    let valid = crate::snapshot::chart().drawing();
    let malformed = Chart::new("odd", "a").state_in("b", "a").state_in("a", "b").state("a").transition("a", "c", "GO");
    [valid, malformed, Chart::new("empty", "nowhere")].iter().map(encode).collect()
}

fn encode(chart: &Chart) -> Vec<u8> {
    // Serializing a chart cannot fail.
    serde_json::to_vec(chart).unwrap_or_default()
}
