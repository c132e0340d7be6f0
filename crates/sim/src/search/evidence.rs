//! Decides whether a search without failures is a pass or inconclusive.

use std::collections::BTreeMap;
use std::fmt;

use rumormill_core::property::{Evidence, Gap, labels};
use serde::{Deserialize, Serialize};

use super::{Handlers, Operations, Search};
use crate::testing::Summary;

/// Why a search without failures is inconclusive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Inconclusive {
    /// The kind of evidence that was missing.
    pub gap: Gap,
    /// The cause and the remedy.
    pub text: String,
}

impl fmt::Display for Inconclusive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The strongest evidence for each property across all runs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Witnessed(BTreeMap<String, Best>);

/// An owned version of [`Evidence`]. The variants are ordered from weakest to strongest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Best {
    Absent,
    NeedsOperations(String),
    Seen,
}

impl Witnessed {
    pub(super) fn add(&mut self, evidence: impl IntoIterator<Item = (&'static str, Evidence)>) {
        for (name, evidence) in evidence {
            let best = match evidence {
                Evidence::Seen => Best::Seen,
                Evidence::NeedsOperations(which) => Best::NeedsOperations(which.into()),
                _ => Best::Absent,
            };
            self.keep(name.into(), best);
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|(name, best)| self.keep(name, best));
    }

    fn keep(&mut self, name: String, best: Best) {
        if self.0.get(&name).is_none_or(|known| *known < best) {
            self.0.insert(name, best);
        }
    }

    pub(super) fn is_seen(&self, name: &str) -> bool {
        self.0.get(name) == Some(&Best::Seen)
    }
}

/// Returns why a search without failures is inconclusive, if it is. Reasons in `search.allowed` are ignored.
pub(super) fn find_gap(search: &Search<'_>, summary: &Summary, witnessed: &Witnessed) -> Option<Inconclusive> {
    let Operations { invoked, succeeded, failed } = summary.activity.all_operations();
    let Handlers { message, timer, request, .. } = summary.activity.handlers;
    let needs_operations = witnessed.0.iter().find_map(|(name, best)| match best {
        Best::NeedsOperations(which) => Some((name, which)),
        _ => None,
    });
    let operations = match needs_operations {
        Some((name, _)) if invoked == 0 || request == 0 => Some((
            Gap::NoClients,
            format!(
                "{name} checks the clients' history, but no client made a call. Add at(\"0s\", clients(3, \"5s\")) to the \
                 experiment's faults (Plan::with_clients in Rust), and keep some peer up while they run"
            ),
        )),
        _ if invoked > 0 && succeeded == 0 => Some((
            Gap::NoSuccess,
            format!(
                "no operation completed successfully: of {invoked} invoked, {failed} failed and {} got no reply. Complete \
                 each one (cx.complete for a client's call), and check that the faults leave enough time for that",
                invoked - failed
            ),
        )),
        Some((name, which)) => Some((
            Gap::NoSuccess,
            format!(
                "{name} needs {which}, which no run had. Reply to each kind of call with cx.complete, or try more seeds"
            ),
        )),
        None => None,
    };
    let later = "Call done only when a peer has finished its work, or run for a fixed time with \
                 stop = time_limit(\"10s\") (StopRule::TimeLimit in Rust)";
    let idle = if summary.activity.ended_at_zero == summary.seeds {
        Some(format!(
            "every run ended at 0 s with timers or messages pending, because all peers were done at their start. {later}"
        ))
    } else {
        let is_idle = message + timer + request == 0;
        is_idle.then(|| format!("no run got beyond on_start: no message, timer or request was handled. {later}"))
    };
    // If the protocol has its own properties, the built-in ones do not count as evidence.
    let all = search.subject.names();
    let names = if search.subject.own.is_empty() { &all } else { &search.subject.own };
    let is_unchecked = !names.is_empty() && !names.iter().any(|name| witnessed.is_seen(name));
    let unchecked = is_unchecked.then(|| {
        let names = labels(names);
        format!(
            "no run gave {names} anything to check. Add the faults or requests that they are about, or other properties"
        )
    });
    // If the runs had no operations or were idle, report only that, since it explains the lack of evidence. The user
    // then has to allow only that one gap.
    let unchecked = unchecked.filter(|_| operations.is_none() && idle.is_none()).map(|text| (Gap::NoEvidence, text));
    let mut gaps = [operations, idle.map(|text| (Gap::Idle, text)), unchecked].into_iter().flatten();
    gaps.find(|(gap, _)| !search.allowed.contains(gap)).map(|(gap, text)| {
        let allow = format!("allow = [\"{}\"] in the experiment, or Search::allow(Gap::{gap:?})", gap.name());
        Inconclusive { gap, text: format!("{text}.\nIf that is intended, say so: {allow}.") }
    })
}
