//! Which seeds of a test of servers are stress runs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Fault, HOST_FORMAT, Plan, Timed};

/// The argument of [`Fault::Stress`].
///
/// A *stress run* looks for races, as a loop of requests does on real machines. It has no nemesis. Its clients hardly
/// pause, and use few kinds of operations. Its network can be faster than planned, and its servers' threads interleave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Stress {
    /// No seed is one.
    Never,
    /// Two seeds in five are: 2, 4, 7, 9 and so on.
    Sometimes,
    /// Each seed is one.
    Always,
}

impl Stress {
    /// All choices.
    pub const ALL: &[Self] = &[Self::Never, Self::Sometimes, Self::Always];

    /// Returns the name that experiments use.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Never => "never",
            Self::Sometimes => "sometimes",
            Self::Always => "always",
        }
    }
}

impl Fault {
    /// Whether a plan spells this fault out. A generator, a request and scaffolding are no such fault.
    #[doc(hidden)]
    #[must_use]
    pub const fn is_explicit(&self) -> bool {
        !self.is_scaffolding() && !matches!(self, Self::Nemesis(_) | Self::Clients(_) | Self::Request { .. })
    }
}

impl Plan {
    fn stress(&self) -> Option<Stress> {
        self.faults.iter().find_map(|timed| if let Fault::Stress(it) = timed.fault { Some(it) } else { None })
    }

    /// Whether the run of this seed is a [stress run](Stress).
    pub(super) fn is_stress(&self, seed: u64) -> bool {
        match self.stress() {
            Some(Stress::Always) => true,
            // The period has no factor in common with those of first starts, shared starts and audits.
            Some(Stress::Sometimes) => matches!(seed % 5, 2 | 4),
            Some(Stress::Never) | None => false,
        }
    }

    /// Makes some seeds of a plan with several clients stress runs, unless the plan says otherwise.
    ///
    /// A plan that spells out a fault gets none, since their calls could be over before it.
    #[doc(hidden)]
    pub fn add_stress_runs(&mut self) {
        let has_clients = self.faults.iter().any(|timed| matches!(&timed.fault, Fault::Clients(it) if it.count > 1));
        let has_explicit_fault = self.churn.is_some() || self.faults.iter().any(|timed| timed.fault.is_explicit());
        if has_clients && !has_explicit_fault && self.stress().is_none() && self.host_format() == HOST_FORMAT {
            self.faults.push(Timed { at: Duration::ZERO, fault: Fault::Stress(Stress::Sometimes) });
        }
    }
}
