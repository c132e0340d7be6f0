//! What the engine and a director ask of each other. A director affects a run only through its `Decisions` and answers.

use std::any::Any;

use rumormill_core::Rng;
use rumormill_core::facts::{Complaint, Site};
use rumormill_core::plan::{Fault, Intercept, Messages, Peers, SiteSet, Strike, Timed};

use crate::event::Observed;

/// The director's read-only view of the run.
pub(crate) trait RunView {
    /// Returns whether a peer is running.
    fn is_up(&self, peer: u32) -> bool;
    /// Returns the number of these peers that are still up during a graceful stop.
    fn stopping(&self, peers: &mut dyn Iterator<Item = u32>) -> usize;
    /// Returns the texts of the requests so far, oldest first.
    fn requests(&self) -> Vec<&str>;
    /// Returns a time until which the timeline, churn or a graceful stop has work to do within the time limit.
    fn busy_until(&self, time: u64) -> u64;
    /// Returns whether a fault has not ended.
    fn has_active_faults(&self, time: u64) -> bool;
    /// Returns whether the timeline has no fault in a period that begins now.
    fn is_calm(&self, period: std::ops::Range<u64>) -> bool;
    /// Returns whether an event of this source is pending at the current `time`.
    fn is_pending(&self, time: u64, source: u32) -> bool;
    /// See [`Launch::operation`](rumormill_core::Launch::operation).
    fn operation(&self, rng: &mut Rng, id: u64) -> Option<String>;
    /// See [`Launch::think_time`](rumormill_core::Launch::think_time).
    fn think_time(&self) -> Option<std::time::Duration>;
}

/// An action that a peer has just performed.
#[derive(Clone, Copy, Hash)]
pub(crate) enum Signal<'a> {
    Wrote,
    /// The peer sent a message of this kind.
    Sent(Kinds),
    Entered(&'a str),
    Reached(&'a str),
}

/// A message's current kind, and its kind in earlier releases.
#[derive(Clone, Copy)]
pub(crate) struct Kinds {
    pub(crate) current: &'static str,
    pub(crate) former: &'static str,
}

/// Hashes only the former kind, so that splitting a message kind does not change the nemesis's choices.
impl std::hash::Hash for Kinds {
    fn hash<H: std::hash::Hasher>(&self, hasher: &mut H) {
        self.former.hash(hasher);
    }
}

/// A message on its way.
#[derive(Clone, Copy)]
pub struct InFlight {
    /// The sender's number.
    pub from: u32,
    /// The receiver's number.
    pub to: u32,
    /// The kind of the message, as earlier releases named it.
    pub kind: &'static str,
    /// The virtual time of arrival, in nanoseconds.
    pub arrives: u64,
}

impl InFlight {
    /// Returns a fault that intercepts only this message, provided that it is applied at the message's arrival time.
    pub fn intercept(self, action: Intercept) -> Fault {
        let messages = Messages { from: one(self.from), to: one(self.to), kind: Some(self.kind.into()) };
        Fault::Intercept { messages, action }
    }
}

/// Returns the set of just this peer.
pub fn one(peer: u32) -> Peers {
    Peers::Numbers(vec![peer])
}

/// Concrete faults and their times, in the order in which they were chosen.
pub(crate) type Decided = Vec<(u64, Fault)>;

/// The decision to strike at a visit.
#[derive(Clone, Copy)]
pub(crate) struct Aimed {
    pub(crate) strike: Strike,
    /// The time at which a concrete plan arms the strike. The host has not visited the site since then.
    pub(crate) armed_at: u64,
    /// The id of the choice that has decided to strike.
    pub(crate) choice: u64,
}

/// An instruction to the shard about a message whose time of delivery the director decides later.
#[derive(Clone)]
pub(crate) enum Deferral {
    /// Schedules the fault, and keeps the message that it affects.
    Capture { id: u64, at: u64, fault: Fault },
    /// Delivers the kept message at `time`, which is the current time.
    Release { id: u64, time: u64 },
}

/// The old and the new time of a [`Fault::Wait`] that is to come earlier.
#[derive(Clone, Copy)]
pub(crate) struct MovedWait {
    pub(crate) old: u64,
    pub(crate) new: u64,
}

/// What a director adds to a run.
pub(crate) struct Decisions {
    /// The id and the text of each client call in `faults` and `finals`.
    pub(crate) calls: Vec<(u64, String)>,
    pub(crate) faults: Decided,
    /// The calls of the final reads, and their end. A concrete plan leaves them out.
    pub(crate) finals: Decided,
    pub(crate) deferrals: Vec<Deferral>,
    pub(crate) earlier_waits: Vec<MovedWait>,
    /// See [`Steering::shared_until`].
    pub(crate) shared_until: Option<u64>,
    /// The next time at which [`Steering::wake`] has work to do.
    pub(crate) due: Option<u64>,
    /// Why the run cannot continue.
    pub(crate) failure: Option<Complaint>,
}

/// A director, which makes the adaptive entries of a plan concrete as the run proceeds.
pub(crate) trait Steering: Any + Send {
    /// Lets the plan go on as if the last host had become ready at this time. Does nothing unless the plan waits.
    fn release(&mut self, time: u64);

    /// Returns the end of the shared start, which lasts at least until the hosts are ready.
    fn shared_until(&self) -> Option<u64>;

    /// Returns the entries that wait for the hosts.
    fn held(&self) -> &[Timed];

    /// Whether hosts are starting, or a nemesis or the final reads are active, in which case the run must not complete.
    fn is_busy(&self) -> bool;

    /// Whether the final reads have ended without an answer.
    fn has_given_up(&self) -> bool;

    /// Whether the commands of a test template take the place of calls.
    fn has_template(&self) -> bool;

    /// Returns the name of a template's closing command, if that has not ended in time.
    fn unfinished_command(&self) -> Option<&str>;

    /// Generates all faults and client calls that are due.
    fn wake(&mut self, time: u64, run_view: &dyn RunView);

    /// Records that a fault or a recovery has been applied. `is_minor` says that it affects only some messages.
    fn disturbed(&mut self, time: u64, is_minor: bool);

    /// Records that a peer has left a state, or all states for `None`.
    fn exited(&mut self, peer: u32, state: Option<&str>);

    /// Returns whether [`Steering::noted`] can react to a note of this name.
    fn watches_note(&self, name: &str) -> bool;

    /// Reacts to a note, such as the reply to a call.
    fn noted(&mut self, time: u64, peer: u32, note: &Observed);

    /// Returns whether [`Steering::signal`] can react to a sent message at this time.
    fn watches_sends(&self, time: u64) -> bool;

    /// Reacts to a peer's action. `flight` is the message that the peer sent, unless it is already lost.
    fn signal(&mut self, time: u64, peer: u32, signal: Signal<'_>, flight: Option<InFlight>);

    /// Returns whether a nemesis makes this fault point fire. The answer depends on nothing that the run changes.
    fn fires(&self, time: u64, peer: u32, point: &str) -> bool;

    /// Returns the entries that are not on the timeline yet, such as the nemeses' recoveries.
    fn outstanding(&self) -> Vec<Timed>;

    /// Returns the final reads if they have not begun, at their earliest time.
    fn outstanding_final_reads(&self) -> Option<Timed>;

    /// Returns the role-targeted and triggered faults that have not been applied.
    fn unapplied(&self) -> Vec<Timed>;

    /// Returns the sites of a host at which a nemesis may strike.
    fn watched_sites(&self, time: u64, peer: u32) -> SiteSet;

    /// Decides whether a nemesis strikes at a visit. [`Steering::visited`] must follow, after the activation.
    fn aim_at(&self, time: u64, peer: u32, site: &Site) -> Option<Aimed>;

    /// Reacts to a visit of a watched site.
    fn visited(&mut self, time: u64, peer: u32, site: &Site, aimed: Option<Aimed>);

    /// Takes what has been decided since the last call.
    fn take_decisions(&mut self) -> Decisions;

    /// Returns a copy, for a snapshot of the run.
    fn duplicate(&self) -> Box<dyn Steering>;
}
