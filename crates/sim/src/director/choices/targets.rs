//! Whom the fault of a choice hits.

use rumormill_core::Rng;

use super::{Context, Event, Scope};
use crate::draws::draw;

/// A rule that selects the peers once the choice happens.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Targets {
    /// The peer at which the event has happened.
    Actor,
    /// The receiver of the event's message, or any peer if there is no message.
    Receiver,
    Any,
    /// The target of the previous choice.
    Previous,
    /// Any one peer but the previous target.
    Other,
    /// All peers but the previous target.
    Others,
    All,
}

/// The rules with their weights. Those that select a single peer come first.
const TARGETS: [(Targets, u32); 7] = [
    (Targets::Actor, 6),
    (Targets::Receiver, 2),
    (Targets::Any, 1),
    (Targets::Previous, 2),
    (Targets::Other, 1),
    (Targets::Others, 1),
    (Targets::All, 1),
];

/// The number of rules in [`TARGETS`] that select a single peer.
const SINGULAR: usize = 5;

/// The most peers that one choice hits.
const PEERS_MAX: usize = 8;

impl Targets {
    /// Draws a rule that suits the context's fault.
    pub(super) fn draw(rng: &mut Rng, context: &Context<'_>) -> Self {
        draw(rng, if context.fault.is_plural() { &TARGETS } else { &TARGETS[..SINGULAR] })
    }

    /// Whether a visit of this peer can trigger the choice. A strike hits the host at the site, so that host must fit
    /// the rule. `previous` is the target of the previous choice.
    pub(super) fn may_trigger(self, peer: u32, previous: Option<u32>) -> bool {
        match self {
            Self::Previous => previous.is_none_or(|previous| previous == peer),
            Self::Other => previous != Some(peer),
            _ => true,
        }
    }

    /// Returns the targets of a choice that has struck `host` at a site. That host comes first.
    pub(super) fn resolve_at_site(self, host: u32, scope: &Scope) -> Vec<u32> {
        let mut targets = vec![host];
        if self == Self::All {
            targets.extend(victims_except(host, scope));
            targets.truncate(PEERS_MAX);
        }
        targets
    }

    /// Draws the targets of a choice that happens at `event` without a strike.
    pub(super) fn resolve(self, rng: &mut Rng, event: Event, previous: Option<u32>, scope: &Scope) -> Vec<u32> {
        let previous = previous.unwrap_or(event.peer);
        match self {
            Self::Actor => vec![event.peer],
            Self::Receiver if let Some(flight) = event.flight => vec![flight.to],
            Self::Receiver | Self::Any => vec![scope.any_target(rng)],
            Self::Previous => vec![previous],
            Self::Other => vec![rng.choose(&victims_except(previous, scope)).copied().unwrap_or(previous)],
            Self::Others if scope.victims.len() > 1 => {
                rng.sample(&victims_except(previous, scope), PEERS_MAX).into_vec()
            }
            Self::Others | Self::All => rng.sample(&scope.victims, PEERS_MAX).into_vec(),
        }
    }
}

fn victims_except(excluded: u32, scope: &Scope) -> Vec<u32> {
    scope.victims.iter().copied().filter(|peer| *peer != excluded).collect()
}
