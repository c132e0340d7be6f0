//! The fault of a choice, and the sites at which it can strike.

use std::time::Duration;

use rumormill_core::Rng;
use rumormill_core::facts::SiteKind::{
    self, AfterSync, BeforeSend, BeforeSync, Call, Function, Metadata, Open, Send, Write,
};
use rumormill_core::plan::{FaultKind, Strike, Tactic};
use serde::{Deserialize, Serialize};

use super::{Capture, Command, Event, Scope};
use crate::director::swarm::{Action, Injection};
use crate::draws::{draw, pick};

const MILLISECOND: u64 = 1_000_000;

/// The margin around a strike, which is needed because shrinking moves a visit a little. A strike is armed this much
/// early, and a crash comes in the middle of a freeze of twice this length.
pub(in crate::director) const LEEWAY: u64 = 10 * MILLISECOND;

/// What a choice does: a fault, or another action of the nemesis.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Move {
    /// A fault that needs no event, like those of the [swarm](crate::director::swarm).
    Inject(Action),
    /// Delays or duplicates messages until something has happened.
    StaleMessages,
    /// Calls of the clients, without pauses between them.
    Calls,
    /// The end of all faults.
    Resolve,
    /// One of the nemesis's requests.
    Request,
    /// A strike at a site of a server.
    Strike(Tactic),
}

/// A group of moves that cost about the same to simulate. A search shares its work among the families.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Family {
    /// Reboots and crashes.
    Restarts,
    /// Failed syncs, full disks and damaged data.
    Disks,
    /// Pauses of a peer, and strikes that stall or slow down a server.
    Pauses,
    /// All other moves, such as kills, network faults, clock faults and calls.
    Others,
}

/// Each move with the kind of fault that a nemesis needs for it, and its weight.
pub(super) const MOVES: [(Move, Option<FaultKind>, u32); 30] = [
    (Move::Inject(Action::Reboot), Some(FaultKind::Crash), 10),
    (Move::Inject(Action::Crash), Some(FaultKind::Crash), 3),
    (Move::Inject(Action::Kill), Some(FaultKind::Kill), 2),
    (Move::Inject(Action::Isolate), Some(FaultKind::Partition), 6),
    (Move::Inject(Action::Split), Some(FaultKind::Partition), 3),
    (Move::Inject(Action::Cut), Some(FaultKind::Partition), 2),
    (Move::Inject(Action::Pause), Some(FaultKind::Pause), 3),
    (Move::Inject(Action::Drop), Some(FaultKind::Loss), 1),
    (Move::Inject(Action::Lossy), Some(FaultKind::Loss), 1),
    (Move::Inject(Action::Hold), Some(FaultKind::Delay), 1),
    (Move::Inject(Action::Reorder), Some(FaultKind::Delay), 2),
    (Move::Inject(Action::Demote), Some(FaultKind::Delay), 3),
    (Move::Inject(Action::Duplicate), Some(FaultKind::Duplicate), 1),
    (Move::Inject(Action::Clock), Some(FaultKind::Clock), 1),
    (Move::StaleMessages, Some(FaultKind::Delay), 4),
    (Move::StaleMessages, Some(FaultKind::Duplicate), 9),
    (Move::Calls, None, 3),
    (Move::Resolve, None, 1),
    (Move::Request, None, 4),
    (Move::Strike(Tactic::Pause), Some(FaultKind::Pause), 3),
    (Move::Strike(Tactic::StalledSync), Some(FaultKind::Pause), 4),
    (Move::Strike(Tactic::StallAtCall), Some(FaultKind::Pause), 6),
    (Move::Strike(Tactic::StallAtFunction), Some(FaultKind::Pause), 4),
    (Move::Strike(Tactic::SlowThread), Some(FaultKind::Pause), 3),
    (Move::Strike(Tactic::FailedSync), None, 10),
    (Move::Strike(Tactic::FullDisk), None, 4),
    (Move::Strike(Tactic::Damage), None, 20),
    (Move::Inject(Action::Reset), Some(FaultKind::Reset), 16),
    (Move::Inject(Action::Forget), Some(FaultKind::Forget), 16),
    (Move::Inject(Action::Recreate), Some(FaultKind::Recreate), 16),
];

/// The numbers of calls of [`Move::Calls`], with their weights.
const BURSTS: [(u32, u32); 3] = [(3, 1), (8, 2), (30, 1)];

impl Move {
    /// The [price](Move::price) of most moves.
    pub(super) const PRICE: u32 = 16;

    /// Returns how much of a sequence's budget the move uses. Stalls are cheap, because a race needs many of them, and
    /// they hide no other fault.
    pub(super) const fn price(self) -> u32 {
        if self.is_stall() { 1 } else { Self::PRICE }
    }

    pub(super) const fn family(self) -> Family {
        match self {
            Self::Inject(Action::Reboot | Action::Crash) => Family::Restarts,
            Self::Strike(Tactic::FailedSync | Tactic::FullDisk | Tactic::Damage) => Family::Disks,
            Self::Inject(Action::Pause) | Self::Strike(_) => Family::Pauses,
            _ => Family::Others,
        }
    }

    /// Whether the move stalls one thread at a call or a function.
    pub(super) const fn is_stall(self) -> bool {
        matches!(self, Self::Strike(Tactic::StallAtCall | Tactic::StallAtFunction))
    }

    /// Whether the move has no duration.
    pub(super) const fn is_instant(self) -> bool {
        use Tactic::{Damage, FailedSync};
        matches!(
            self,
            Self::Inject(Action::Reboot | Action::Reset | Action::Forget | Action::Recreate)
                | Self::Calls
                | Self::Resolve
                | Self::Request
                | Self::Strike(FailedSync | Damage)
        )
    }

    /// Whether the move can hit several peers at once.
    pub(super) const fn is_plural(self) -> bool {
        matches!(self, Self::Inject(Action::Reboot | Action::Crash | Action::Demote))
    }

    /// Returns the kinds of sites at which the move can happen.
    pub(super) const fn site_kinds(self) -> &'static [SiteKind] {
        match self {
            Self::Strike(Tactic::Pause) => &[BeforeSend, Send, BeforeSync, AfterSync, Write, Metadata],
            Self::Strike(Tactic::StalledSync | Tactic::FailedSync) => &[BeforeSync],
            Self::Strike(Tactic::StallAtFunction) => &[Function],
            Self::Strike(Tactic::FullDisk) => &[Write, Metadata],
            Self::Strike(Tactic::Damage) => &[Open],
            Self::Strike(_) => &[Call],
            _ => SiteKind::LASTING,
        }
    }

    /// Draws what the move does to the thread or the host at a site. Returns `None` if it does nothing there.
    pub(super) fn strike(self, rng: &mut Rng, length: u64) -> Option<Strike> {
        let length = Duration::from_millis((length / MILLISECOND).max(1));
        let position = rng.below(1 << 30) as u32;
        Some(match self {
            Self::Inject(Action::Reboot | Action::Crash) => Strike::Freeze(Duration::from_nanos(2 * LEEWAY)),
            Self::Strike(Tactic::Pause) => Strike::Freeze(length),
            Self::Strike(Tactic::SlowThread) => Strike::Slow(length),
            Self::Strike(Tactic::FailedSync) => Strike::Fail,
            Self::Strike(Tactic::FullDisk) => Strike::FillDisk(length),
            Self::Strike(Tactic::Damage) => {
                pick(rng, [Strike::FlipBit(position), Strike::FlipBit(position), Strike::Truncate(position)])
            }
            Self::Strike(_) => Strike::Stall(length),
            _ => return None,
        })
    }

    /// Draws what the nemesis has to do to one target. Returns `None` if the strike is all that the move does.
    pub(super) fn command(
        self,
        rng: &mut Rng,
        scope: &Scope,
        event: Event,
        target: u32,
        length: u64,
    ) -> Option<Command> {
        Some(match self {
            // These faults delay a message by their length, even one that is sent at their end. That message must
            // arrive long before the run has settled.
            Self::Inject(action @ (Action::Reorder | Action::Duplicate | Action::Demote)) => {
                Command::Inject { injection: Injection { action, length: length.min(scope.duration / 2) }, target }
            }
            Self::Inject(action) => Command::Inject { injection: Injection { action, length }, target },
            Self::StaleMessages => Command::Capture(Capture::draw(rng, scope, event, target, length)),
            Self::Calls => Command::Calls { peer: target, calls: draw(rng, &BURSTS) },
            Self::Resolve => Command::Resolve,
            Self::Request => {
                let action = Action::Request(rng.below(scope.requests as u64) as usize);
                Command::Inject { injection: Injection { action, length }, target }
            }
            Self::Strike(_) => return None,
        })
    }
}
