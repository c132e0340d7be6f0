//! Times the entries of a concrete plan by the events that they followed, so that a similar run can repeat them.
//!
//! A crash "2 ms after the reply to #61" still hits its window when all that precedes it takes longer. A crash "at
//! 34 ms" does not. The reply is a [`Cue`], "2 ms after it" is a [`Tie`], and a [`Follower`] applies the crash in the
//! other run. The entries keep their order, so each is timed from the entry before it.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use rumormill_core::plan::{Fault, Peers, Timed};
use rumormill_core::time::nanos;
use rumormill_core::trace::{TCP_CONTROL, TCP_RETRANSMISSION};
use serde::{Deserialize, Serialize};

use crate::Settings;
use crate::recoveries::is_recovery;
use crate::steering::{Decided, InFlight, Signal};

/// An entry waits for its cue for twice its original gap, plus this many nanoseconds.
const EXTRA_WAIT: u64 = 50_000_000;

/// An event that an entry can follow.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cue {
    /// The peer has written to its disk.
    Wrote {
        /// The writer's number.
        peer: u32,
    },
    /// The peer has sent a message that is on its way.
    Sent {
        /// The sender's number.
        peer: u32,
        /// The receiver's number.
        to: u32,
        /// The kind of the message.
        kind: Cow<'static, str>,
    },
    /// The peer has sent a message that was lost.
    Lost {
        /// The sender's number.
        peer: u32,
    },
    /// The peer has entered a state.
    Entered {
        /// The peer's number.
        peer: u32,
        /// The name of the state.
        state: String,
    },
    /// The peer has reached a named point.
    Reached {
        /// The peer's number.
        peer: u32,
        /// The name of the point.
        point: String,
    },
    /// The peer has visited a site.
    Visited {
        /// The peer's number.
        peer: u32,
        /// The name of the site.
        site: String,
    },
    /// A client's call has completed.
    Replied {
        /// The id of the call.
        id: u64,
        /// Whether the call is known to have succeeded.
        is_success: bool,
    },
}

/// The cues of a run with their times, in order.
pub type Heard = Vec<(u64, Cue)>;

impl Cue {
    /// Returns the cue for a peer's signal. `flight` is the message that the peer sent, unless that is already lost.
    /// TCP's own packets are no cues.
    pub(super) fn of(peer: u32, signal: Signal<'_>, flight: Option<InFlight>) -> Option<Self> {
        match signal {
            Signal::Wrote => Some(Self::Wrote { peer }),
            Signal::Entered(state) => Some(Self::Entered { peer, state: state.into() }),
            Signal::Reached(point) => Some(Self::Reached { peer, point: point.into() }),
            Signal::Sent(_) => match flight {
                None => Some(Self::Lost { peer }),
                Some(InFlight { kind: TCP_CONTROL | TCP_RETRANSMISSION, .. }) => None,
                Some(InFlight { to, kind, .. }) => Some(Self::Sent { peer, to, kind: kind.into() }),
            },
        }
    }

    /// Whether the cue is taken to happen only once in a run, so that its occurrences need no counting.
    const fn is_unique(&self) -> bool {
        matches!(self, Self::Replied { .. } | Self::Visited { .. })
    }

    /// Whether `other` is the same kind of event as this cue, apart from peers and ids.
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

    /// Whether the cue is a visit of a site at which the plan has a strike.
    fn is_visit_of_struck_site(&self, settings: &Settings) -> bool {
        let Self::Visited { site: visited, .. } = self else { return false };
        settings.plan.faults.iter().any(|timed| matches!(&timed.fault, Fault::Strike { site, .. } if site == visited))
    }

    /// Whether a fault may owe its effect to coming just after this cue.
    fn matters_to(&self, fault: &Fault, settings: &Settings) -> bool {
        // An outage must last until it has done its harm, so a recovery follows a lost message.
        if is_recovery(fault) {
            return matches!(self, Self::Lost { .. });
        }
        if let Fault::Intercept { messages, .. } = fault {
            let Self::Sent { peer, to, kind } = self else { return false };
            return includes(&messages.from, *peer, settings)
                && includes(&messages.to, *to, settings)
                && messages.kind.as_ref().is_none_or(|wanted| wanted == kind);
        }
        match self {
            Self::Lost { .. } | Self::Visited { .. } => false,
            Self::Replied { .. } | Self::Entered { .. } => true,
            Self::Wrote { peer } | Self::Sent { peer, .. } | Self::Reached { peer, .. } => {
                !matches!(fault, Fault::Request { .. })
                    && fault.peers().first().is_some_and(|targets| includes(targets, *peer, settings))
            }
        }
    }
}

fn includes(peers: &Peers, peer: u32, settings: &Settings) -> bool {
    peers.resolve(settings.seed, settings.peers).contains(&peer)
}

/// Returns the cue that a fault should follow, with its time: the last visit of a struck site, or else the last cue
/// that matters to the fault. A recovery follows no visit.
fn cue_to_follow<'a>(fault: &Fault, cues: &'a [(u64, Cue)], settings: &Settings) -> Option<&'a (u64, Cue)> {
    if !is_recovery(fault)
        && let Some(visit) = cues.iter().rfind(|(_, cue)| cue.is_visit_of_struck_site(settings))
    {
        return Some(visit);
    }
    cues.iter().rfind(|(_, cue)| cue.matters_to(fault, settings))
}

/// The time of an entry, relative to a cue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Tie {
    /// The time of the entry in the original plan.
    #[serde(rename = "entry_at")]
    pub at: Duration,
    /// The cue that the entry follows.
    pub after: Cue,
    /// Which occurrence of that cue since the previous entry it follows, counted from 1.
    nth: usize,
    /// The time from the instant after the cue to the entry.
    lag: Duration,
}

impl Tie {
    /// Ties an entry to one of the cues between `since`, the time of the previous entry, and its own time.
    pub fn of(entry: &Timed, since: u64, heard: &Heard, settings: &Settings) -> Option<Self> {
        let Timed { at, fault } = entry;
        if fault.is_scaffolding() {
            return None;
        }
        let first = heard.partition_point(|(time, _)| *time < since);
        let end = heard.partition_point(|(time, _)| *time < nanos(*at));
        let between = heard.get(first..end)?;
        let (time, cue) = cue_to_follow(fault, between, settings)?;
        // An entry that waits for a message or a site is armed at once, because that may come sooner in another run.
        let waits = fault.waits_for_a_visit() || matches!(fault, Fault::Intercept { .. });
        let lag = if waits { 0 } else { nanos(*at) - time - 1 };
        let nth = between.iter().filter(|(_, other)| other == cue).count();
        Some(Self { at: *at, after: cue.clone(), nth, lag: Duration::from_nanos(lag) })
    }

    /// Returns the tie of an entry whose gap is now `new` instead of `old`.
    pub fn scaled(&self, new: u64, old: u64) -> Self {
        let lag = self.lag.as_nanos() * u128::from(new) / u128::from(old.max(1));
        Self { lag: Duration::from_nanos(lag as u64), ..self.clone() }
    }

    /// Whether the tie still holds when the entries before it change.
    pub const fn needs_no_count(&self) -> bool {
        self.after.is_unique()
    }
}

/// An entry that has yet to be applied.
#[derive(Clone)]
pub struct Pending {
    /// The fault to apply.
    pub fault: Fault,
    /// The planned time since the previous entry, in nanoseconds. A tie overrides it.
    pub gap: u64,
    /// The entry's time relative to a cue, if the entry follows one.
    pub tie: Option<Tie>,
}

/// Applies the entries of a plan one after another, each when its cue has come or its wait is over.
#[derive(Clone)]
pub struct Follower {
    pending: VecDeque<Pending>,
    /// The time of the previous entry.
    since: u64,
    /// The time of the next entry, as far as it is known.
    due: u64,
    /// How often the cue of the next entry has come since the previous entry.
    occurrences: usize,
    /// How much later the entries may still become, without coming too near to the time limit.
    slack: u64,
    /// The time of each [unique](Cue::is_unique) cue so far.
    unique_cues: BTreeMap<Cue, u64>,
    /// The cues of the original run for which this run has had no [similar](Cue::is_like) one yet.
    missing: Vec<Cue>,
}

impl Follower {
    /// Creates a follower whose first entry is timed from `since`. `cues` are those that the entries have followed.
    pub fn new(pending: Vec<Pending>, since: u64, slack: u64, cues: Vec<Cue>) -> Self {
        let mut follower = Self {
            pending: pending.into(),
            since,
            due: 0,
            occurrences: 0,
            slack,
            unique_cues: BTreeMap::new(),
            missing: cues,
        };
        follower.await_next_entry();
        follower
    }

    /// Sets the time at which the next entry is applied unless a further cue comes.
    fn await_next_entry(&mut self) {
        let Some(Pending { gap, tie, .. }) = self.pending.front() else { return };
        self.occurrences = 0;
        self.due = self.since + gap;
        let Some(tie) = tie else { return };
        self.due += (gap + EXTRA_WAIT).min(self.slack);
        // A unique cue that has already come will not come again.
        if let Some(time) = self.unique_cues.get(&tie.after) {
            self.due = (time + 1 + nanos(tie.lag)).clamp(self.since, self.due);
        }
    }

    /// Delays all entries, because the hosts have got ready late.
    pub(super) fn postpone(&mut self, delay: u64) {
        self.since += delay;
        self.await_next_entry();
    }

    /// Returns the time of the next entry, if one is left.
    pub(super) fn due(&self) -> Option<u64> {
        if self.pending.is_empty() { None } else { Some(self.due) }
    }

    /// Whether some cue of the original run has had no similar one in this run.
    pub(super) fn misses_cues(&self) -> bool {
        !self.missing.is_empty()
    }

    /// Records a cue, and schedules the next entry if this is the occurrence that the entry waits for.
    pub(super) fn on_cue(&mut self, time: u64, cue: &Cue) {
        self.missing.retain(|missing| !missing.is_like(cue));
        if cue.is_unique() {
            self.unique_cues.insert(cue.clone(), time);
        }
        let Some(Pending { gap, tie: Some(tie), .. }) = self.pending.front() else { return };
        if time < self.since || tie.after != *cue {
            return;
        }
        self.occurrences += 1;
        if self.occurrences == tie.nth {
            let latest = self.since + gap + self.slack;
            self.due = (time + 1 + nanos(tie.lag)).min(latest).max(time + 1);
        }
    }

    /// Moves the entries that are due to `decided`.
    pub(super) fn wake(&mut self, time: u64, decided: &mut Decided) {
        while self.due <= time
            && let Some(Pending { fault, gap, .. }) = self.pending.pop_front()
        {
            decided.push((time, fault));
            // A late entry uses up slack, and an early one adds to it.
            let planned = self.since + gap;
            self.slack = (self.slack + planned).saturating_sub(time);
            self.since = time;
            self.await_next_entry();
        }
    }

    /// Returns the pending entries, at the times that they get without any further cue.
    pub(super) fn outstanding(&self) -> Decided {
        let mut entries = Vec::new();
        let Some(next) = self.pending.front() else { return entries };
        let mut time = self.due.saturating_sub(next.gap);
        for Pending { fault, gap, .. } in &self.pending {
            time += gap;
            entries.push((time, fault.clone()));
        }
        entries
    }
}

#[test]
fn a_crash_keeps_its_distance_from_the_reply_before_it() {
    let reply = Cue::Replied { id: 61, is_success: true };
    let crash = Timed { at: Duration::from_nanos(1_034), fault: Fault::Crash { peers: Peers::Numbers(vec![1]) } };
    let heard = vec![(1_030, Cue::Wrote { peer: 1 }), (1_032, reply.clone()), (1_033, Cue::Wrote { peer: 2 })];
    let tie = Tie::of(&crash, 1_000, &heard, &Settings::new(1, 2));
    let pending = Pending { fault: crash.fault, gap: 34, tie };
    let mut follower = Follower::new(vec![pending], 1_000, 100, vec![reply.clone()]);
    assert_eq!(follower.due(), Some(1_134), "without the reply, it waits for all its slack");
    follower.on_cue(1_070, &reply);
    assert_eq!((follower.due(), follower.missing), (Some(1_072), vec![]));
}

#[test]
fn a_partition_lasts_until_it_has_lost_its_message() {
    let heal = Timed { at: Duration::from_nanos(52), fault: Fault::Heal };
    let heard = vec![(50, Cue::Lost { peer: 2 }), (51, Cue::Wrote { peer: 1 })];
    let tie = Tie::of(&heal, 2, &heard, &Settings::new(1, 2));
    let mut follower = Follower::new(vec![Pending { fault: heal.fault, gap: 50, tie }], 2, 100, Vec::new());
    follower.on_cue(60, &Cue::Lost { peer: 2 });
    assert_eq!(follower.due(), Some(62));
}
