//! What guides a search of servers: it branches where a host has done something that few runs have seen.

use std::sync::Arc;

use rumormill_core::assertions::ASSERTIONS;
use rumormill_core::coverage::{Coverage, Probe, hash};
use rumormill_core::plan::{Tactic, template_of};

use super::Supervised;
use crate::supervised::Programs;
use crate::supervised::activation::Outcome;

/// The most lines of one outcome that count, and the bytes of a line.
const ITEMS_MAX: usize = 32;
const LINE_BYTES_MAX: usize = 160;

/// Hashes of what a host has done in its latest activation.
#[derive(Default)]
pub(super) struct Novelty {
    lines: Vec<u64>,
    /// Its satisfied assertions, and its guidance.
    pub reported: Vec<u64>,
}

impl Novelty {
    pub fn clear(&mut self) {
        self.lines.clear();
        self.reported.clear();
    }

    pub fn add(&mut self, outcome: &Outcome) {
        for (_, line) in outcome.lines.iter().take(ITEMS_MAX) {
            self.lines.push(hash(&template_of(&line[..line.floor_char_boundary(LINE_BYTES_MAX)])));
        }
    }
}

fn item(name: &'static str, values: fn(&Novelty) -> &[u64]) -> Coverage<Supervised> {
    let mut item = Coverage::<Supervised>::reachable(name);
    item.probe =
        Probe::States(Arc::new(move |host, _, report| values(&host.state.novelty).iter().copied().for_each(report)));
    item
}

impl Programs {
    /// Returns what guides a search of servers.
    #[must_use]
    pub fn coverage(&self) -> Vec<Coverage<Supervised>> {
        let Some(hazards) = self.hazards else { return Vec::new() };
        let templates =
            (!hazards.without.contains(Tactic::LogTemplates)).then(|| item("log templates", |it| &it.lines));
        templates.into_iter().chain([item(ASSERTIONS, |it| &it.reported)]).collect()
    }
}
