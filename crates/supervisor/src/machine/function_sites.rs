//! Makes the functions of a server's executables sites, so that a thread can stall between two system calls.
//!
//! The kernel hears of such a breakpoint only if a fault strikes there. So a run is the same whichever functions are
//! watched. The breakpoints that a stress run has at locks are different: each is a switch point for the scheduler.

use std::collections::BTreeMap;

use rumormill_core::facts::{Site, SiteKind};
use rumormill_core::plan::SiteSet;
use rumormill_kernel::linux::{Completion, Guest, Step, Tid, Tracer};

use super::guest::Running;
use crate::tracer::Function;

/// How many visits of a function are reported, before its breakpoints are removed. Some have millions.
const VISITS_MAX: u32 = 12;

/// The functions that are watched on one host.
#[derive(Clone, Default)]
pub(crate) struct FunctionSites {
    groups: u64,
    /// Counts the changes of `groups`. A process gets its breakpoints only when it next runs.
    edition: u64,
    visits: BTreeMap<Site, u32>,
}

impl FunctionSites {
    pub fn watch(&mut self, sites: SiteSet) {
        let groups = sites.groups(SiteKind::Function);
        if groups != self.groups {
            *self = Self { groups, edition: self.edition + 1, visits: BTreeMap::new() };
        }
    }

    /// Counts a visit, and returns whether it is to be reported.
    fn count(&mut self, function: &Function) -> bool {
        let visits = self.visits.entry(function.site.clone()).or_default();
        *visits += 1;
        *visits <= VISITS_MAX && self.groups & function.groups != 0
    }
}

impl Running<'_> {
    /// Runs a thread until its next step that concerns the kernel. Also returns where that one is.
    pub(crate) fn resume_past_functions(
        &mut self,
        thread: Tid,
        mut completion: Completion,
    ) -> nix::Result<(Step, u64)> {
        let FunctionSites { groups, edition, .. } = self.program.functions;
        if groups != 0 {
            self.processes.real().break_at_functions(thread, groups, edition)?;
        }
        if let Some(choice) = self.program.locks {
            self.processes.real().break_at_locks(thread, choice)?;
        }
        loop {
            let (step, place) = self.processes.resume(thread, completion, &mut self.program.time)?;
            if !matches!(step, Step::SwitchPoint { .. }) {
                return Ok((step, place));
            }
            completion = Completion::Unchanged;
            // A child of `vfork` has whatever breakpoints its parent had.
            if self.processes.real().borrows_memory(thread) {
                continue;
            }
            let Some(function) = self.processes.real().function_at(thread) else { return Ok((step, place)) };
            if !self.program.functions.count(&function) {
                self.processes.remove_switch_point(thread);
            } else if let Some(strike) = self.visit(&function.site) {
                return Ok((Step::Struck(strike), place));
            }
        }
    }
}
