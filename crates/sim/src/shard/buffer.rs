//! The effect buffer of one activation, and the host that serves its signatures and disk reads.

use std::cell::Cell;
use std::time::Duration;

use rumormill_core::assertions::ASSERTION;
use rumormill_core::facts::Site;
use rumormill_core::facts::health::{HEALTH, TESTS};
use rumormill_core::plan::{SiteSet, Situation, Strike};
use rumormill_core::trace::{
    CLIENT, COMMAND_STARTED, COMMAND_SUCCEEDED, COMPLETED, GAVE_UP, Kind, LABEL, OMITTED, POSITION, PROGRAM, RANGES,
    REACHED, READY, RECOVERING, SETUP_COMPLETE, STOP_FAULTS, ranges_text, related_text,
};
use rumormill_core::view::{FAILED, INVOKED, RETURNED};
use rumormill_core::{Effects, Host, Observation, PeerId, Protocol, Signature};

use crate::event::Observed;
use crate::peers::Sparse;
use crate::peers::disk::{Disk, Write};
use crate::peers::keys::Keys;
use crate::peers::targets::Targets;
use crate::recording::{Kinds, name_of, text_of, text_of_arguments};

/// An effect that a protocol requested.
///
/// Effects are buffered during the activation and applied after it. Only then is it known whether the activation wrote
/// to disk, in which case they must wait until the write is durable.
pub enum Effect<P: Protocol> {
    /// Sends a message.
    Send {
        /// The receiver.
        to: PeerId,
        /// The message to send.
        message: P::Message,
    },
    /// Sets a timer.
    SetTimer {
        /// The delay until the timer fires.
        after: Duration,
        /// The value that `on_timer` receives.
        timer: P::Timer,
    },
    /// Reports progress towards a target, which is met when `current >= goal`.
    Progress {
        /// The target's index in the shard's [`Targets`].
        target: u16,
        /// The value that the peer has reached.
        current: u64,
        /// The value that meets the target.
        goal: u64,
    },
    /// A disk write, and whether later effects must wait until it is durable.
    Persist(Box<Write>, bool),
    /// Marks the peer as done.
    Done,
    /// An observation for the trace. Only [`Kind::Crashed`] also has an effect: it halts the peer.
    Observe(Box<Observed>),
    /// An observation that is not recorded, but still consumes an event id.
    Skipped(Kind),
    /// The peer's later messages to `other` belong to this session.
    SendIn {
        /// The number of the peer at the other end of the session.
        other: u32,
        /// The number of the session.
        session: u32,
    },
}

impl<P: Protocol> Clone for Effect<P> {
    fn clone(&self) -> Self {
        match self {
            Self::Send { to, message } => Self::Send { to: *to, message: message.clone() },
            Self::SetTimer { after, timer } => Self::SetTimer { after: *after, timer: timer.clone() },
            Self::Progress { target, current, goal } => {
                Self::Progress { target: *target, current: *current, goal: *goal }
            }
            Self::Persist(write, is_awaited) => Self::Persist(write.clone(), *is_awaited),
            Self::Skipped(kind) => Self::Skipped(*kind),
            Self::Done => Self::Done,
            &Self::SendIn { other, session } => Self::SendIn { other, session },
            Self::Observe(observed) => Self::Observe(observed.clone()),
        }
    }
}

/// Collects the effects of one activation.
pub struct EffectBuffer<'a, P: Protocol, const RECORDING: bool> {
    pub(crate) effects: &'a mut Vec<Effect<P>>,
    pub(crate) targets: &'a mut Targets,
    /// Whether the activation wrote to disk.
    pub(crate) wrote: bool,
    /// The kinds of events that are recorded.
    kinds: Kinds,
}

impl<'a, P: Protocol, const RECORDING: bool> EffectBuffer<'a, P, RECORDING> {
    /// Creates a buffer that appends to `effects`. `kinds` are the kinds of trace events that are recorded.
    #[inline]
    pub fn new(effects: &'a mut Vec<Effect<P>>, targets: &'a mut Targets, kinds: Kinds) -> Self {
        Self { effects, targets, wrote: false, kinds }
    }

    fn observed(&mut self, kind: Kind, name: String, text: String) {
        self.effects.push(Effect::Observe(Box::new(Observed { kind, name, text, value: 0, community: "" })));
    }

    fn counted(&mut self, kind: Kind, name: &str, value: u64, text: String) {
        self.effects.push(Effect::Observe(Box::new(Observed { kind, name: name.into(), text, value, community: "" })));
    }
}

impl<P: Protocol, const RECORDING: bool> Effects<P> for EffectBuffer<'_, P, RECORDING> {
    #[inline]
    fn send(&mut self, to: PeerId, message: P::Message) {
        self.effects.push(Effect::Send { to, message });
    }

    #[inline]
    fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        self.effects.push(Effect::SetTimer { after, timer });
    }

    fn indicate(&mut self, indication: P::Indication) {
        if self.kinds.has(Kind::Indicated) {
            let text = text_of(&indication);
            self.observed(Kind::Indicated, name_of(&text), text);
        } else if RECORDING {
            self.effects.push(Effect::Skipped(Kind::Indicated));
        }
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.write(key.to_vec(), value.map(<[u8]>::to_vec));
    }

    fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.wrote = true;
        self.effects.push(Effect::Persist(Box::new((key, value)), true));
    }

    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.wrote = true;
        self.effects.push(Effect::Persist(Box::new((key, value)), false));
    }

    #[inline]
    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        let target = self.targets.number(target);
        self.effects.push(Effect::Progress { target, current, goal });
    }

    #[inline]
    fn done(&mut self) {
        self.effects.push(Effect::Done);
    }

    fn observe(&mut self, observation: Observation<'_>) {
        let skippable = match observation {
            Observation::Placed { .. } | Observation::Covers { .. } | Observation::Note(_) => Some(Kind::Note),
            // Never skip these notes, because they are the evidence of a run.
            Observation::Published {
                name:
                    INVOKED | RETURNED | FAILED | GAVE_UP | CLIENT | PROGRAM | OMITTED | LABEL | READY | COMMAND_SUCCEEDED,
                ..
            } if RECORDING => None,
            Observation::Published {
                name: ASSERTION | COMMAND_STARTED | HEALTH | TESTS | RECOVERING | SETUP_COMPLETE | STOP_FAULTS,
                ..
            } if RECORDING => None,
            Observation::Published { .. } => Some(Kind::Note),
            Observation::Measured { .. } => Some(Kind::Measured),
            Observation::Related { .. } => Some(Kind::Related),
            _ => None,
        };
        if let Some(kind) = skippable.filter(|&kind| !self.kinds.has(kind)) {
            return self.effects.push(Effect::Skipped(kind));
        }
        match observation {
            Observation::Reached(point) => self.observed(Kind::Note, REACHED.into(), point.into()),
            Observation::Completed { id, result } => self.counted(Kind::Note, COMPLETED, id, result.into()),
            Observation::Published { name, value, text } => self.counted(Kind::Note, name, value, text.to_string()),
            Observation::Joined(community) => {
                let (name, text) = (String::new(), String::new());
                let observed = Observed { kind: Kind::Joined, name, text, value: 0, community };
                self.effects.push(Effect::Observe(Box::new(observed)));
            }
            Observation::Entered(state) => self.observed(Kind::Entered, state.into(), String::new()),
            Observation::Exited(state) => self.observed(Kind::Exited, state.into(), String::new()),
            Observation::Placed { x, y } => self.observed(Kind::Note, POSITION.into(), format!("{x:.6} {y:.6}")),
            Observation::Covers { ranges } => self.observed(Kind::Note, RANGES.into(), ranges_text(ranges)),
            Observation::Measured { name, value } => self.counted(Kind::Measured, name, value, String::new()),
            Observation::Related { name, peers } => {
                self.counted(Kind::Related, name, peers.len() as u64, related_text(peers.iter().copied()));
            }
            Observation::Note(note) => self.observed(Kind::Note, String::new(), text_of_arguments(note)),
            // A kind of observation that this simulator does not know yet.
            other => self.observed(Kind::Note, String::new(), text_of(&other)),
        }
    }

    fn recording(&self) -> bool {
        RECORDING
    }

    fn warn(&mut self, warning: std::fmt::Arguments<'_>) {
        if RECORDING {
            self.observed(Kind::Note, "warning".into(), text_of_arguments(warning));
        }
    }

    fn halt(&mut self, why: std::fmt::Arguments<'_>) {
        // Treat a halt as a write, so that only the slower disk path has to check for halts.
        self.wrote = true;
        self.observed(Kind::Crashed, String::new(), text_of_arguments(why));
    }
}

/// Provides signing, disk reads and fault points to one activation.
pub struct ShardHost<'a, W> {
    /// The signing keys of all peers.
    pub keys: &'a Keys,
    /// The shard's disks, by the index of their peer within the shard.
    pub disks: &'a Sparse<Disk<W>>,
    /// The number of the shard's first peer.
    pub first: u32,
    /// The number of peers in the whole run.
    pub peers: u32,
    /// Returns whether the fault point with this name fires now.
    pub fault_point: &'a dyn Fn(&str) -> bool,
    /// Returns the sites whose visits the peer is to report.
    pub watched_sites: &'a dyn Fn() -> SiteSet,
    /// Reports a visit of a site, and returns the strike that hits there, if any.
    pub visit_site: &'a dyn Fn(&Site) -> Option<Strike>,
    /// Returns the sum of the jumps of the peer's clock, in nanoseconds.
    pub clock_steps: &'a dyn Fn() -> i64,
    /// Returns the command line that the plan has last set for the peer, if any.
    pub command: &'a dyn Fn() -> Option<Vec<String>>,
    /// Whether the handler has read its disk.
    pub has_read: Cell<bool>,
    /// The circumstances of the activation, such as the peer's incarnation.
    pub situation: Situation,
    /// Set when the handler delays its graceful stop.
    pub delays_stop: &'a Cell<bool>,
    /// Keeps the run from ending for a moment.
    pub delay_end: &'a dyn Fn(),
    /// Whether the run would be over if no peer had delayed its end.
    pub is_past_end: bool,
}

impl<W> ShardHost<'_, W> {
    fn disk(&self, me: PeerId) -> Option<&Disk<W>> {
        self.has_read.set(true);
        self.disks.get(&me.0.wrapping_sub(u64::from(self.first)))
    }
}

impl<W> Host for ShardHost<'_, W> {
    fn sign(&self, me: PeerId, bytes: &[u8]) -> Signature {
        self.keys.sign(me, bytes)
    }

    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.keys.verify(author, bytes, signature)
    }

    fn public_key(&self, me: PeerId) -> [u8; 32] {
        self.keys.public(me).unwrap_or_default()
    }

    fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.keys.public(peer)
    }

    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        self.keys.verify_key(key, bytes, signature)
    }

    fn stored(&self, me: PeerId, key: &[u8]) -> Option<Vec<u8>> {
        self.disk(me)?.get(key)
    }

    fn scan(&self, me: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        if let Some(disk) = self.disk(me) {
            disk.scan(prefix, visit);
        }
    }

    fn is_rolled_back(&self, me: PeerId) -> bool {
        self.disk(me).is_some_and(|disk| disk.faults.is_rolled_back)
    }

    fn fault_point(&self, name: &str) -> bool {
        (self.fault_point)(name)
    }

    fn watched_sites(&self) -> SiteSet {
        (self.watched_sites)()
    }

    fn visit_site(&self, site: &Site) -> Option<Strike> {
        (self.visit_site)(site)
    }

    fn clock_steps(&self, _: PeerId) -> i64 {
        (self.clock_steps)()
    }

    fn situation(&self) -> Situation {
        self.situation
    }

    fn planned_command(&self) -> Option<Vec<String>> {
        (self.command)()
    }

    fn delay_stop(&self) {
        self.delays_stop.set(true);
    }

    fn delay_end(&self) {
        (self.delay_end)();
    }

    fn is_past_end(&self) -> bool {
        self.is_past_end
    }

    fn peer_id(&self, number: u32) -> Option<PeerId> {
        (1..=self.peers).contains(&number).then_some(PeerId(number.into()))
    }

    fn peer_number(&self, id: PeerId) -> Option<u32> {
        u32::try_from(id.0).ok().filter(|number| (1..=self.peers).contains(number))
    }
}
