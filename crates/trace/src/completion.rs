//! The simulator's rule for when a peer counts as done.

use rumormill_core::trace::Kind;

/// A peer is done if it has declared itself done since it last started, and all its targets are met.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Done {
    is_declared: bool,
    unmet: u16,
}

impl Done {
    pub(crate) const fn holds(self) -> bool {
        self.is_declared && self.unmet == 0
    }

    pub(crate) const fn after(self, kind: Kind) -> Self {
        match kind {
            Kind::Done => Self { is_declared: true, ..self },
            Kind::Started | Kind::Restarted | Kind::Crashed => Self { is_declared: false, ..self },
            _ => self,
        }
    }

    /// Returns the state after one progress target is updated. For a new target, `was_unmet` is false.
    pub(crate) fn with_target(self, was_unmet: bool, is_unmet: bool) -> Self {
        Self { unmet: self.unmet.saturating_add(is_unmet.into()).saturating_sub(was_unmet.into()), ..self }
    }
}
