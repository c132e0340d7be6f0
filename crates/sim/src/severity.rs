//! Ranks the faults of hosts by severity. A run can have a thousand stalls and one failed sync, and shrinking and
//! explanations must not lose the sync among the stalls.

use rumormill_core::facts::fault_points::{DISK_ERROR, SPLIT_WRITE};
use rumormill_core::facts::{Site, SiteKind};
use rumormill_core::plan::{Fault, Strike};

/// The severity of a fault: how much it takes from a host. The most severe comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// The host loses data that it has written and synced.
    Damage,
    /// The host loses its memory, its links or its disk's space, or all its threads stop for a while.
    Outage,
    /// The host loses nothing. Threads and packets only have another order.
    Jitter,
}

impl Severity {
    /// Returns the severity of a fault.
    pub fn of(fault: &Fault) -> Self {
        match fault {
            Fault::Strike { strike: Strike::Fail | Strike::FlipBit(_) | Strike::Truncate(_), .. } => Self::Damage,
            // A stall before a sync leaves data exposed to a power cut.
            Fault::Strike { site, .. } if Site::parse(site).is_some_and(|site| site.kind() == SiteKind::BeforeSync) => {
                Self::Outage
            }
            Fault::Strike { strike: Strike::Stall(_) | Strike::Slow(_), .. } => Self::Jitter,
            Fault::FaultPoint { name, .. } if name == SPLIT_WRITE => Self::Jitter,
            Fault::FaultPoint { name, .. } if name == DISK_ERROR => Self::Damage,
            _ => Self::Outage,
        }
    }
}
