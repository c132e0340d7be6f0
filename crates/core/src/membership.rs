//! A tracker's membership table and failure detector, independent of the member type and the transport.
//!
//! Registering or sending any message marks a member alive. A failure report never removes a member; it only triggers
//! an earlier probe. A member is declared dead after it exceeds the silence timeout and fails a probe.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Instant;

/// The number of recent events kept for each member.
const EVENTS_MAX: usize = 16;

/// The maximum number of reporters recorded for each member.
const REPORTERS_MAX: usize = 64;

/// The timeouts and the size limit of a membership table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rules {
    /// The silence timeout, after which a member is suspected. It is declared dead if it then fails a probe.
    pub silence: Duration,
    /// Replaces `silence` once two members have reported the member as failed (one, with fewer than four members).
    pub reported_silence: Duration,
    /// How long a departed member is remembered.
    pub remember: Duration,
    /// The maximum number of members.
    pub members_max: usize,
}

impl Default for Rules {
    fn default() -> Self {
        let seconds = Duration::from_secs;
        Self { silence: seconds(180), reported_silence: seconds(90), remember: seconds(300), members_max: 10_000 }
    }
}

/// The state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MemberState {
    /// The member is alive.
    Alive,
    /// The member is suspected to have failed.
    Suspect,
}

/// A membership event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Event {
    /// The member registered.
    Register,
    /// The member announced its links.
    Update,
    /// Another member reported this member as failed.
    Remove,
    /// The member answered a probe.
    ProbeOk,
    /// The member did not answer a probe.
    ProbeFail,
    /// The member left voluntarily.
    Leave,
    /// Declared dead: the member was silent for too long and was removed.
    Gone,
}

/// An entry in a member's history.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventRecord {
    /// The time of the event.
    pub at: Instant,
    /// The event.
    pub event: Event,
    /// The member that reported the event, if it was reported by another member.
    #[serde(default)]
    pub by: Option<String>,
}

/// A former member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Gone {
    /// The time of its removal.
    pub since: Instant,
    /// Its most recent events before the removal.
    pub events: VecDeque<EventRecord>,
}

/// A member and its metadata.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Member<T> {
    /// Member state: alive or suspected.
    #[doc(alias = "state")]
    pub standing: MemberState,
    /// When the member was last known to be alive.
    pub last_alive: Instant,
    /// The number of times that the member has registered.
    pub incarnation: u64,
    /// The members that have reported this one as failed since it was last heard from, with the report times.
    pub reporters: BTreeMap<String, Instant>,
    /// Its most recent events.
    pub events: VecDeque<EventRecord>,
    /// The metadata that the member announced.
    pub about: T,
}

/// The current members by name, and the recently departed ones.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(bound(deserialize = "N: Ord + Deserialize<'de>, T: Deserialize<'de>"))]
pub struct MembershipTable<N, T = ()> {
    #[serde(skip)]
    rules: Rules,
    members: BTreeMap<N, Member<T>>,
    gone: BTreeMap<N, Gone>,
}

impl<N: Ord + Clone, T: Default> MembershipTable<N, T> {
    /// Creates an empty table.
    #[must_use]
    pub const fn new(rules: Rules) -> Self {
        Self { rules, members: BTreeMap::new(), gone: BTreeMap::new() }
    }

    /// Replaces the rules, which are not serialized with the table.
    #[must_use]
    pub fn with(self, rules: Rules) -> Self {
        Self { rules, ..self }
    }

    /// Restarts every member's silence timeout after a tracker outage.
    pub fn resume(&mut self, now: Instant) {
        self.members.values_mut().for_each(|member| member.last_alive = now);
    }

    /// Returns the current members.
    #[must_use]
    pub const fn members(&self) -> &BTreeMap<N, Member<T>> {
        &self.members
    }

    /// Iterates mutably over all members, for example to mark them as heard from.
    pub fn members_mut(&mut self) -> impl Iterator<Item = &mut Member<T>> {
        self.members.values_mut()
    }

    /// Returns a member mutably, for example to mark it as heard from.
    pub fn member_mut(&mut self, name: &N) -> Option<&mut Member<T>> {
        self.members.get_mut(name)
    }

    /// Returns the recently departed members.
    #[must_use]
    pub const fn gone(&self) -> &BTreeMap<N, Gone> {
        &self.gone
    }

    /// Registers a new or known member. Returns `None` if the table is full.
    pub fn register(&mut self, name: &N, now: Instant) -> Option<&mut Member<T>> {
        if !self.members.contains_key(name) && self.members.len() >= self.rules.members_max {
            return None;
        }
        let past = self.gone.remove(name).map(|gone| gone.events);
        let member = self.members.entry(name.clone()).or_insert_with(|| Member {
            standing: MemberState::Alive,
            last_alive: now,
            incarnation: 0,
            reporters: BTreeMap::new(),
            events: past.unwrap_or_default(),
            about: T::default(),
        });
        member.incarnation += 1;
        member.lives(now, Event::Register);
        Some(member)
    }

    /// Records a report that a member has failed.
    pub fn report(&mut self, name: &N, by: String, now: Instant) {
        let Some(member) = self.members.get_mut(name) else { return };
        member.record_event(now, Event::Remove, Some(by.clone()));
        if member.reporters.len() < REPORTERS_MAX {
            member.reporters.insert(by, now);
        }
        member.standing = MemberState::Suspect;
    }

    /// Marks silent members as suspected and returns all suspects. Probe each of them and pass the result to
    /// [`MembershipTable::probed`].
    pub fn sweep(&mut self, now: Instant) -> Vec<N> {
        let Rules { silence, remember, .. } = self.rules;
        self.gone.retain(|_, gone| now.since(gone.since) < remember);
        self.members.values_mut().filter(|member| member.silent(now) > silence).for_each(|member| {
            member.standing = MemberState::Suspect;
        });
        self.suspects()
    }

    /// Returns the suspected members.
    #[must_use]
    pub fn suspects(&self) -> Vec<N> {
        let suspects = self.members.iter().filter(|(_, member)| member.standing == MemberState::Suspect);
        suspects.map(|(name, _)| name.clone()).collect()
    }

    /// Records the result of a probe. Returns the member's metadata if it is now declared dead.
    pub fn probed(&mut self, name: &N, answered: bool, now: Instant) -> Option<T> {
        let enough = if self.members.len() < 4 { 1 } else { 2 };
        let member = self.members.get_mut(name)?;
        if answered {
            member.lives(now, Event::ProbeOk);
            return None;
        }
        member.record_event(now, Event::ProbeFail, None);
        let silent = member.silent(now);
        let is_reported = member.reporters.len() >= enough && silent > self.rules.reported_silence;
        if is_reported || silent > self.rules.silence { self.remove(name, now, Event::Gone) } else { None }
    }

    /// Removes a member that leaves voluntarily. Returns its metadata if it was a member.
    pub fn leave(&mut self, name: &N, now: Instant) -> Option<T> {
        self.remove(name, now, Event::Leave)
    }

    fn remove(&mut self, name: &N, now: Instant, why: Event) -> Option<T> {
        let mut member = self.members.remove(name)?;
        member.record_event(now, why, None);
        self.gone.insert(name.clone(), Gone { since: now, events: member.events });
        Some(member.about)
    }
}

impl<T> Member<T> {
    /// Marks the member as alive and adds `event` to its history.
    pub fn lives(&mut self, now: Instant, event: Event) {
        self.record_event(now, event, None);
        self.heard(now);
    }

    /// Marks the member as alive.
    pub fn heard(&mut self, now: Instant) {
        self.last_alive = now;
        self.standing = MemberState::Alive;
        self.reporters.clear();
    }

    fn record_event(&mut self, at: Instant, event: Event, by: Option<String>) {
        // Consecutive updates are coalesced into the latest one.
        let is_again = event == Event::Update && self.events.back().is_some_and(|last| last.event == event);
        if is_again {
            self.events.pop_back();
        } else if self.events.len() >= EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(EventRecord { at, event, by });
    }

    /// Returns how long the member has been silent.
    #[must_use]
    pub fn silent(&self, now: Instant) -> Duration {
        now.since(self.last_alive)
    }
}
