//! A self-contained HTML page that shows each anomaly's witness on a timeline.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use rumormill_core::escape::xml;

use super::{Analysis, Anomaly, History, Operation};

/// The maximum number of witness operations in one timeline. `CONTEXT_MAX` limits the other operations.
const WITNESS_MAX: usize = 200;
const CONTEXT_MAX: usize = 24;

const STYLE: &str = "\
:root{color-scheme:light dark}body{font:15px/1.5 system-ui,sans-serif;margin:2rem}p{max-width:70rem}\
pre{white-space:pre-wrap;overflow-wrap:anywhere;font-size:13px}\
.timeline{display:grid;gap:6px 0;overflow-x:auto;padding:1rem 0;border-block:1px solid #8886;\
grid-template-columns:max-content;grid-auto-columns:minmax(min-content,1fr)}\
.timeline>b{grid-column:1;padding-right:1rem;font-weight:500;align-self:center}\
.op{font:12px/1.4 ui-monospace,monospace;padding:4px 6px;border:1px solid #888;border-radius:4px;background:#8882;\
min-width:5rem;overflow-wrap:anywhere}\
.info{border-style:dashed;border-right:0;border-radius:4px 0 0 4px}\
.witness{border:2px solid #d33;background:#d333}";

/// Renders the anomalies of an analysis.
#[must_use]
pub fn timeline(title: &str, history: &History, analysis: &Analysis) -> String {
    let title = xml(title);
    let mut page = format!(
        "<!doctype html><html lang=en><meta charset=utf-8><title>{title}</title><style>{STYLE}</style><h1>{title}</h1>\
         <p>Events are in their order from left to right, not to scale. The witness is red, and other operations that could \
         matter are grey. A dashed operation has an unknown outcome, and may take effect at any later time."
    );
    for anomaly in &analysis.anomalies {
        _ = write!(page, "<h2>{}</h2><p>{}", xml(&anomaly.name), xml(&anomaly.text));
        draw(&mut page, history, anomaly);
    }
    page
}

fn draw(page: &mut String, history: &History, anomaly: &Anomaly) {
    let witness: Vec<&Operation> =
        anomaly.operations.iter().rev().take(WITNESS_MAX).rev().map(|&index| &history.operations[index]).collect();
    let end = |operation: &Operation| operation.completed.unwrap_or(usize::MAX);
    let context = anomaly.context.iter().rev().take(CONTEXT_MAX).map(|&index| &history.operations[index]);
    let shown: Vec<&Operation> = witness.iter().copied().chain(context).collect();
    let events: BTreeSet<usize> = shown.iter().flat_map(|operation| [operation.invoked, end(operation)]).collect();
    let columns: BTreeMap<usize, usize> = events.into_iter().zip(2..).collect();
    let processes: BTreeSet<i64> = shown.iter().map(|operation| operation.process).collect();
    *page += "<div class=timeline>";
    for (process, row) in processes.into_iter().zip(1..) {
        _ = write!(page, "<b style='grid-row:{row}'>process {process}</b>");
        for operation in shown.iter().filter(|operation| operation.process == process) {
            let (from, to) = (columns[&operation.invoked], columns[&end(operation)] + 1);
            let class = if witness.contains(operation) { "witness" } else { "" };
            let (outcome, number, label) = (operation.outcome.name(), operation.id, operation.label());
            let place = format!("grid-area:{row}/{from}/auto/{to}");
            _ = write!(page, "<div class='op {outcome} {class}' style='{place}'>#{number}<br>{}</div>", xml(&label));
        }
    }
    *page += "</div><pre>";
    witness.iter().for_each(|operation| _ = writeln!(page, "{}", xml(&operation.to_string())));
    *page += "</pre>";
}
