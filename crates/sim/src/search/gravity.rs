//! Ranks the faults of hosts. A run can have a thousand stalls, among which its one failed sync must not be lost.

use rumormill_core::facts::Site;
use rumormill_core::facts::fault_points::{DISK_ERROR, SPLIT_WRITE};
use rumormill_core::plan::{Fault, SiteKind, Strike};

/// How much a fault takes from a host. The gravest comes first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Gravity {
    /// Data that it has written and synced.
    Damage,
    /// Its memory, its links, its disk's space, or the time of all its threads.
    Outage,
    /// Nothing: threads and packets only have another order.
    Jitter,
}

impl Gravity {
    pub(crate) fn of(fault: &Fault) -> Self {
        match fault {
            Fault::Strike { strike: Strike::Fail | Strike::FlipBit(_) | Strike::Truncate(_), .. } => Self::Damage,
            // This stall leaves data exposed to a power cut.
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
