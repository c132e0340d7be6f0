//! The answers that a full Linux might not have given. Summaries list them, and a failure names the latest.

use std::collections::{BTreeSet, VecDeque};

use super::prelude::*;

/// The most omissions that a host reports. Some name a path, so a program could cause any number.
const REPORTED_MAX: usize = 32;

/// A failure names this many, if it follows within this time. Programs often log, and wait a little, before they exit.
const RECENT_MAX: usize = 3;
const RECENT_TIME: u64 = 2 * SECOND;

#[derive(Clone, Default)]
pub struct Omissions {
    reported: BTreeSet<String>,
    /// What the caller has yet to take.
    pub new: Vec<String>,
    /// Each with the monotonic time at which it last occurred.
    recent: VecDeque<(u64, String)>,
}

impl Kernel {
    /// Records a difference from a full Linux, which summaries and explanations then name.
    pub(super) fn omit(&mut self, text: String) {
        let Omissions { reported, new, .. } = &mut self.omissions;
        if reported.len() < REPORTED_MAX && reported.insert(text.clone()) {
            new.push(text.clone());
        }
        self.omit_quietly(text);
    }

    /// The same for one that most runtimes meet and take well. Only a failure that follows it names it.
    pub(super) fn omit_quietly(&mut self, text: String) {
        let recent = &mut self.omissions.recent;
        recent.retain(|(_, earlier)| *earlier != text);
        recent.drain(..recent.len().saturating_sub(RECENT_MAX - 1));
        recent.push_back((self.clocks.monotonic, text));
    }

    /// Returns the omissions that may be the cause of a failure now, the latest first.
    #[must_use]
    pub fn recent_omissions(&self) -> Vec<String> {
        let recent = self.omissions.recent.iter().rev().filter(|(time, _)| time + RECENT_TIME >= self.clocks.monotonic);
        recent.map(|(_, text)| text.clone()).collect()
    }
}
