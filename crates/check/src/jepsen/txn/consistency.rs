//! Consistency models of transactions, and the anomalies that each forbids.

use super::cycles::{PROCESS, REALTIME, Shape};

/// An isolation level, optionally strengthened with process or real-time order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Consistency {
    isolation: Isolation,
    /// A bit set of the edge kinds (`PROCESS`, `REALTIME`) that are checked in addition to data dependencies.
    pub(super) orders: u8,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Isolation {
    ReadUncommitted,
    ReadCommitted,
    CursorStability,
    RepeatableRead,
    Snapshot,
    Serializable,
}

const LEVELS: [(&str, Isolation); 6] = [
    ("read-uncommitted", Isolation::ReadUncommitted),
    ("read-committed", Isolation::ReadCommitted),
    ("cursor-stability", Isolation::CursorStability),
    ("repeatable-read", Isolation::RepeatableRead),
    ("snapshot-isolation", Isolation::Snapshot),
    ("serializable", Isolation::Serializable),
];

const PREFIXES: [(&str, u8); 4] =
    [("strong-session-", PROCESS), ("strong-", PROCESS | REALTIME), ("strict-", PROCESS | REALTIME), ("", 0)];

impl Consistency {
    /// The strongest model.
    pub const STRICT_SERIALIZABLE: Self = Self { isolation: Isolation::Serializable, orders: PROCESS | REALTIME };

    pub(in crate::jepsen) fn is_real_time(self) -> bool {
        self.orders & REALTIME != 0
    }

    pub(in crate::jepsen) fn is_by_process(self) -> bool {
        self.orders & PROCESS != 0
    }

    /// Returns the edge kinds (process, real-time) that each key's version order must respect to rule out stale reads.
    pub(super) fn version_orders(self) -> u8 {
        if self.forbids_anti_dependencies() { self.orders } else { 0 }
    }

    /// Whether the model forbids some cycles with anti-dependencies, which depend on the order of all versions.
    pub(super) fn forbids_anti_dependencies(self) -> bool {
        self.isolation >= Isolation::RepeatableRead
    }

    pub(super) fn is_snapshot(self) -> bool {
        self.isolation == Isolation::Snapshot
    }

    /// Whether the model forbids this non-cycle anomaly.
    pub(super) fn forbids(self, anomaly: &str) -> bool {
        self.isolation
            >= match anomaly {
                "G1a" | "G1b" => Isolation::ReadCommitted,
                "lost-update" => Isolation::CursorStability,
                "internal" => Isolation::Snapshot,
                _ => Isolation::ReadUncommitted,
            }
    }

    /// Returns the cycle classes that the model forbids, most specific first.
    pub(super) fn cycles(self) -> &'static [Shape] {
        let all = &[Shape::G0, Shape::G1c, Shape::Single, Shape::Nonadjacent, Shape::G2];
        match self.isolation {
            Isolation::ReadUncommitted => &all[..1],
            Isolation::ReadCommitted | Isolation::CursorStability => &all[..2],
            Isolation::Snapshot => &all[..4],
            Isolation::RepeatableRead | Isolation::Serializable => all,
        }
    }
}

impl std::fmt::Display for Consistency {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let prefix = PREFIXES.iter().find(|(_, orders)| *orders == self.orders).map_or("", |it| it.0);
        write!(f, "{prefix}{}", LEVELS.iter().find(|(_, level)| *level == self.isolation).map_or("", |it| it.0))
    }
}

impl std::str::FromStr for Consistency {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = PREFIXES.iter().find_map(|&(prefix, orders)| {
            let level = name.trim().strip_prefix(prefix)?;
            LEVELS.iter().find(|(known, _)| *known == level).map(|&(_, isolation)| Self { isolation, orders })
        });
        found.ok_or_else(|| {
            let levels = LEVELS.map(|(name, _)| name).join(", ");
            format!(
                "unknown consistency model {name:?}; choose {levels}, or one of them after strong-session- or strict-"
            )
        })
    }
}
