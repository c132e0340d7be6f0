//! Ties each entry of a concrete plan to the event that it has followed, and follows those ties in another run.
//!
//! A crash "2 ms after the reply to #61" still hits its window when all that precedes it takes longer. One "at 34 ms"
//! does not. The entries keep their order, so each is timed from the one before it.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::plan::{Fault, Timed};
use rumormill_core::time::nanos;
use rumormill_core::trace::{TCP_CONTROL, TCP_RETRANSMISSION};
use serde::{Deserialize, Serialize};

use crate::Settings;
use crate::recoveries::is_recovery;
use crate::steering::{Decided, InFlight, Signal};

/// An entry waits for its event for twice its old gap, and this much longer.
const EXTRA_WAIT: u64 = 50_000_000;

/// An event that an entry can follow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Cue {
    Wrote { peer: u32 },
    Sent { peer: u32, to: u32, kind: Cow<'static, str> },
    Lost { peer: u32 },
    Entered { peer: u32, state: String },
    Reached { peer: u32, point: String },
    Visited { peer: u32, site: String },
    Replied { id: u64, is_success: bool },
}

/// The cues of a run with their times, in order.
pub(crate) type Heard = Vec<(u64, Cue)>;

impl Cue {
    pub(super) fn of(peer: u32, signal: Signal<'_>, flight: Option<InFlight>) -> Option<Self> {
        Some(match signal {
            Signal::Wrote => Self::Wrote { peer },
            Signal::Entered(state) => Self::Entered { peer, state: state.into() },
            Signal::Reached(point) => Self::Reached { peer, point: point.into() },
            Signal::Sent(_) if flight.is_none() => Self::Lost { peer },
            Signal::Sent(_) => {
                let InFlight { to, kind, .. } =
                    flight.filter(|it| ![TCP_CONTROL, TCP_RETRANSMISSION].contains(&it.kind))?;
                Self::Sent { peer, to, kind: kind.into() }
            }
        })
    }

    /// Whether it happens once, so that it needs no counting.
    const fn is_unique(&self) -> bool {
        matches!(self, Self::Replied { .. } | Self::Visited { .. })
    }

    /// Whether two are the same but for their peers and ids.
    fn is_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Wrote { .. }, Self::Wrote { .. }) | (Self::Lost { .. }, Self::Lost { .. }) => true,
            (Self::Sent { kind: ours, .. }, Self::Sent { kind: theirs, .. }) => ours == theirs,
            (Self::Entered { state: ours, .. }, Self::Entered { state: theirs, .. })
            | (Self::Reached { point: ours, .. }, Self::Reached { point: theirs, .. })
            | (Self::Visited { site: ours, .. }, Self::Visited { site: theirs, .. }) => ours == theirs,
            // A fix may well turn an error into a success.
            (Self::Replied { is_success: ours, .. }, Self::Replied { is_success: theirs, .. }) => !ours || *theirs,
            _ => false,
        }
    }

    /// Whether a fault may owe its effect to coming just after this.
    fn concerns(&self, fault: &Fault, settings: &Settings) -> bool {
        let names = |place: usize, peer: &u32| {
            fault.peers().get(place).is_some_and(|peers| peers.resolve(settings.seed, settings.peers).contains(peer))
        };
        match (fault, self) {
            // An outage must last until it has done its harm.
            (_, Self::Lost { .. }) => is_recovery(fault),
            _ if is_recovery(fault) => false,
            (Fault::Intercept { messages, .. }, Self::Sent { peer, to, kind }) => {
                names(0, peer) && names(1, to) && messages.kind.as_ref().is_none_or(|wanted| wanted == kind)
            }
            (Fault::Intercept { .. }, _) | (_, Self::Visited { .. }) => false,
            (_, Self::Replied { .. } | Self::Entered { .. }) => true,
            (Fault::Request { .. }, _) => false,
            (_, Self::Wrote { peer } | Self::Sent { peer, .. } | Self::Reached { peer, .. }) => names(0, peer),
        }
    }
}

/// The entry at the time `at` has come `lag` after the `nth` such cue since the entry before it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Tie {
    #[serde(rename = "entry_at")]
    pub at: Duration,
    pub after: Cue,
    nth: usize,
    lag: Duration,
}

impl Tie {
    /// Ties an entry to the last cue since `since` that concerns it.
    pub(crate) fn of(Timed { at, fault }: &Timed, since: u64, heard: &Heard, settings: &Settings) -> Option<Self> {
        let [first, end] = [since, nanos(*at)].map(|time| heard.partition_point(|(when, _)| *when < time));
        let between = heard.get(first..end).filter(|_| !fault.is_scaffolding())?;
        let is_struck = |cue: &Cue| {
            let strikes_there = |timed: &Timed| matches!((&timed.fault, cue), (Fault::Strike { site, .. }, Cue::Visited { site: visited, .. }) if site == visited);
            settings.plan.faults.iter().any(strikes_there)
        };
        let strike = between.iter().rfind(|(_, cue)| !is_recovery(fault) && is_struck(cue));
        let (time, cue) = strike.or_else(|| between.iter().rfind(|(_, cue)| cue.concerns(fault, settings)))?;
        // These wait for their message or site, which may come sooner in another run.
        let is_a_trap = fault.waits_for_a_visit() || matches!(fault, Fault::Intercept { .. });
        let lag = if is_a_trap { 0 } else { nanos(*at) - time - 1 };
        let nth = between.iter().filter(|(_, other)| other == cue).count();
        Some(Self { at: *at, after: cue.clone(), nth, lag: Duration::from_nanos(lag) })
    }

    /// Returns the tie of an entry whose gap is now `new` instead of `old`.
    pub(crate) fn scaled(&self, new: u64, old: u64) -> Self {
        let lag = self.lag.as_nanos() * u128::from(new) / u128::from(old.max(1));
        Self { lag: Duration::from_nanos(lag as u64), ..self.clone() }
    }

    /// Whether it still holds when the entries before it change.
    pub(crate) const fn needs_no_count(&self) -> bool {
        self.after.is_unique()
    }
}

/// An entry that has yet to be applied.
#[derive(Clone)]
pub(crate) struct Pending {
    pub fault: Fault,
    /// Its time after the entry before it, unless its event comes.
    pub gap: u64,
    pub tie: Option<Tie>,
}

/// Applies entries as their events come.
#[derive(Clone)]
pub(crate) struct Follower {
    pending: VecDeque<Pending>,
    /// The time of the last entry.
    since: u64,
    /// That of the next one, and how often its cue has come.
    due: u64,
    count: usize,
    /// How much later the entries may still become, without coming too near to the time limit.
    slack: u64,
    unique: BTreeMap<Cue, u64>,
    /// The cues of which the run has had nothing like.
    pub missing: Vec<Cue>,
}

impl Follower {
    pub(crate) fn new(pending: Vec<Pending>, since: u64, slack: u64, missing: Vec<Cue>) -> Self {
        let mut follower =
            Self { pending: pending.into(), since, due: 0, count: 0, slack, unique: BTreeMap::new(), missing };
        follower.await_next();
        follower
    }

    fn await_next(&mut self) {
        let Some(Pending { gap, tie, .. }) = self.pending.front() else { return };
        let wait = tie.as_ref().map_or(0, |_| (gap + EXTRA_WAIT).min(self.slack));
        self.count = 0;
        self.due = self.since + gap + wait;
        if let Some((tie, heard)) = tie.as_ref().and_then(|tie| Some((tie, self.unique.get(&tie.after)?))) {
            self.due = (heard + 1 + nanos(tie.lag)).clamp(self.since, self.due);
        }
    }

    pub(super) fn postpone(&mut self, delay: u64) {
        self.since += delay;
        self.await_next();
    }

    pub(super) fn due(&self) -> Option<u64> {
        self.pending.front().map(|_| self.due)
    }

    pub(super) fn hear(&mut self, time: u64, cue: &Cue) {
        self.missing.retain(|missing| !missing.is_like(cue));
        if cue.is_unique() {
            self.unique.insert(cue.clone(), time);
        }
        let Some(Pending { gap, tie: Some(tie), .. }) = self.pending.front() else { return };
        if time >= self.since && tie.after == *cue {
            self.count += 1;
            if self.count == tie.nth {
                self.due = (time + 1 + nanos(tie.lag)).min(self.since + gap + self.slack).max(time + 1);
            }
        }
    }

    pub(super) fn wake(&mut self, time: u64, decided: &mut Decided) {
        while self.due <= time
            && let Some(Pending { fault, gap, .. }) = self.pending.pop_front()
        {
            decided.push((time, fault));
            self.slack = (self.slack + self.since + gap).saturating_sub(time);
            self.since = time;
            self.await_next();
        }
    }

    /// Returns the pending entries, at the times that they get without any further event.
    pub(super) fn outstanding(&self) -> Decided {
        let first = self.due - self.pending.front().map_or(0, |next| next.gap.min(self.due));
        let later = |time: &mut u64, Pending { fault, gap, .. }: &Pending| {
            *time += gap;
            Some((*time, fault.clone()))
        };
        self.pending.iter().scan(first, later).collect()
    }
}

#[test]
fn a_crash_keeps_its_distance_from_the_reply_before_it() {
    use rumormill_core::plan::Peers;

    let reply = Cue::Replied { id: 61, is_success: true };
    let crash = Timed { at: Duration::from_nanos(1_034), fault: Fault::Crash { peers: Peers::Numbers(vec![1]) } };
    let heard = vec![(1_030, Cue::Wrote { peer: 1 }), (1_032, reply.clone()), (1_033, Cue::Wrote { peer: 2 })];
    let tie = Tie::of(&crash, 1_000, &heard, &Settings::new(1, 2));
    let pending = Pending { fault: crash.fault, gap: 34, tie };
    let mut follower = Follower::new(vec![pending], 1_000, 100, vec![reply.clone()]);
    assert_eq!(follower.due(), Some(1_134), "without the reply, it waits for all its slack");
    follower.hear(1_070, &reply);
    assert_eq!((follower.due(), follower.missing), (Some(1_072), vec![]));
}

#[test]
fn a_partition_lasts_until_it_has_lost_its_message() {
    let heal = Timed { at: Duration::from_nanos(52), fault: Fault::Heal };
    let heard = vec![(50, Cue::Lost { peer: 2 }), (51, Cue::Wrote { peer: 1 })];
    let tie = Tie::of(&heal, 2, &heard, &Settings::new(1, 2));
    let mut follower = Follower::new(vec![Pending { fault: heal.fault, gap: 50, tie }], 2, 100, Vec::new());
    follower.hear(60, &Cue::Lost { peer: 2 });
    assert_eq!(follower.due(), Some(62));
}
