//! The inputs and effects that are available to one activation (one call of a handler).

use std::cell::Cell;
use std::fmt;
use std::ops::Deref;
use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::effects::Observation;
use crate::facts::Site;
use crate::plan::Situation;
use crate::{Effects, Host, Instant, PeerId, Protocol, Rng, Signature};

/// The key prefix of records quarantined by [`Context::set_aside`], followed by an 8-byte time and the original key.
pub const SET_ASIDE: &[u8] = b"set-aside/";

/// The inputs and effects of one activation. The runtime creates a context on the stack for each call of a handler.
///
/// Effects are applied in the order in which they were requested. If the activation writes to its disk
/// ([`Context::persist`]), its other effects are held until the write is durable, so an acknowledgement never overtakes
/// its write.
///
/// [`cx.now`](Clock::now) is the time on this peer's local clock.
pub struct Context<'a, P: Protocol> {
    /// This peer's id.
    pub me: PeerId,
    /// This peer's neighbors in the experiment's topology. May be empty, and never includes `me`.
    pub neighbors: &'a [PeerId],
    /// The random number generator of this activation.
    pub rng: Rng,
    /// The configuration shared by all peers of the run.
    pub config: &'a P::Config,
    pub(crate) clock: Clock,
    pub(crate) host: &'a dyn Host,
    pub(crate) effects: &'a mut dyn Effects<P>,
}

/// A peer's local clock. A [`Context`] dereferences to it, and so notices each reading of `cx.now`: an exhaustive check
/// cannot try every time, and proves nothing about a handler that reads the clock.
#[derive(Clone, Debug)]
pub struct Clock {
    /// The time of this activation.
    pub now: Instant,
    was_read: Cell<bool>,
}

impl<P: Protocol> Deref for Context<'_, P> {
    type Target = Clock;

    #[inline]
    fn deref(&self) -> &Clock {
        self.clock.was_read.set(true);
        &self.clock
    }
}

/// The inputs of a [`Context`], supplied by a runtime.
pub struct Activation<'a, P: Protocol> {
    /// See [`Context::me`].
    pub me: PeerId,
    /// See [`Clock::now`].
    pub now: Instant,
    /// See [`Context::neighbors`].
    pub neighbors: &'a [PeerId],
    /// See [`Context::rng`].
    pub rng: Rng,
    /// See [`Context::config`].
    pub config: &'a P::Config,
    /// Provides signatures and disk reads.
    pub host: &'a dyn Host,
}

impl<'a, P: Protocol> Context<'a, P> {
    /// Creates a context that passes its effects to `effects`. Only runtimes call this.
    #[inline]
    pub fn new(parts: Activation<'a, P>, effects: &'a mut dyn Effects<P>) -> Self {
        let Activation { me, now, neighbors, rng, config, host } = parts;
        Self { me, neighbors, rng, config, clock: Clock { now, was_read: Cell::new(false) }, host, effects }
    }

    /// Whether the handler has read the time so far. Only runtimes call this.
    #[must_use]
    pub fn has_read_clock(&self) -> bool {
        self.clock.was_read.get()
    }

    /// Sends `message` to `to`. It may be lost, unless `to` is this peer itself.
    #[inline]
    pub fn send(&mut self, to: PeerId, message: P::Message) {
        self.effects.send(to, message);
    }

    /// Returns the id of the peer with this number (1 to N). Only in the simulator is a peer's id equal to its number.
    #[must_use]
    pub fn peer_id(&self, number: u32) -> Option<PeerId> {
        self.host.peer_id(number)
    }

    /// Returns the number of the peer with this id: the inverse of [`Context::peer_id`].
    #[must_use]
    pub fn peer_number(&self, id: PeerId) -> Option<u32> {
        self.host.peer_number(id)
    }

    /// Returns the ids of the peers with these numbers, skipping unknown numbers.
    #[must_use]
    pub fn peer_ids(&self, numbers: impl IntoIterator<Item = u32>) -> Vec<PeerId> {
        numbers.into_iter().filter_map(|number| self.peer_id(number)).collect()
    }

    /// Sends `message` to the peer with this number, if there is one.
    pub fn send_to(&mut self, number: u32, message: P::Message) {
        if let Some(to) = self.peer_id(number) {
            self.send(to, message);
        }
    }

    /// Sends a copy of `message` to each of `peers`, in order.
    #[inline]
    pub fn send_all(&mut self, peers: impl IntoIterator<Item = PeerId>, message: &P::Message) {
        for to in peers {
            self.effects.send(to, message.clone());
        }
    }

    /// Returns the time on the clock that timers follow: [`Clock::now`] without the jumps of simulated clock faults.
    #[must_use]
    pub fn monotonic(&self) -> Instant {
        Instant::from_nanos(self.now.as_nanos().saturating_sub_signed(self.host.clock_steps(self.me)))
    }

    /// Schedules one call of [`Protocol::on_timer`] with `timer`, `after` from now. Timers are monotonic: they follow
    /// the clock's drift, but not its jumps. A restart cancels them.
    #[inline]
    pub fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        self.effects.set_timer(after, timer);
    }

    /// Delivers `indication` to the layer above, and records it in the trace.
    #[inline]
    pub fn indicate(&mut self, indication: P::Indication) {
        self.effects.indicate(indication);
    }

    /// Writes `value` under `key` on this peer's disk.
    pub fn persist(&mut self, key: &[u8], value: &[u8]) {
        self.effects.persist(key, Some(value));
    }

    /// Like [`Context::persist`], for a value that [`Context::load`] reads back. Halts the peer if it cannot be encoded.
    pub fn save(&mut self, key: &[u8], value: &impl Serialize) {
        match postcard::to_vec(value) {
            Ok(bytes) => self.write(key.into(), Some(bytes)),
            Err(error) => self.halt(format_args!("cannot encode the record {}: {error}", key.escape_ascii())),
        }
    }

    /// Returns the durable value that [`Context::save`] wrote under `key`. Halts the peer if it cannot be decoded.
    #[must_use]
    pub fn load<T: DeserializeOwned>(&mut self, key: &[u8]) -> Option<T> {
        let value = postcard::from_bytes(&self.stored(key)?);
        if let Err(error) = &value {
            self.halt(format_args!(
                "cannot decode the record {}: {}",
                key.escape_ascii(),
                crate::wire::describe(error)
            ));
        }
        value.ok()
    }

    /// Removes `key` from this peer's disk.
    pub fn forget(&mut self, key: &[u8]) {
        self.effects.persist(key, None);
    }

    /// Like [`Context::persist`], or [`Context::forget`] if `value` is `None`, but takes ownership to avoid a copy.
    pub fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.effects.write(key, value);
    }

    /// Like [`Context::write`], but later effects do not wait for the write: other peers may observe them even if a
    /// crash loses it. Writes of both kinds become durable in the order in which they were made.
    pub fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.effects.write_behind(key, value);
    }

    /// Returns the durable value of `key` on this peer's disk. Writes of the current activation are not visible.
    #[must_use]
    pub fn stored(&self, key: &[u8]) -> Option<Vec<u8>> {
        self.host.stored(self.me, key)
    }

    /// Calls `visit` with every stored key that starts with `prefix` and its value, in byte order.
    pub fn scan(&self, prefix: &[u8], mut visit: impl FnMut(&[u8], &[u8])) {
        self.host.scan(self.me, prefix, &mut visit);
    }

    /// Returns whether the disk was restored from a copy or has lost durable writes. A rollback is reported once, so
    /// call this from [`Protocol::on_start`]. Some rollbacks, such as restoring a VM snapshot, are undetectable.
    #[must_use]
    pub fn is_rolled_back(&self) -> bool {
        self.host.is_rolled_back(self.me)
    }

    /// Returns what a peer that simulates a machine must know. Such a peer also gets `on_stop` when it is killed.
    #[doc(hidden)]
    #[must_use]
    pub fn situation(&self) -> Situation {
        self.host.situation()
    }

    /// Returns the command line that the plan has [last set](crate::plan::Fault::SetCommand) for this host.
    #[doc(hidden)]
    #[must_use]
    pub fn planned_command(&self) -> Option<Vec<String>> {
        self.host.planned_command()
    }

    /// Returns the sites whose visits the simulator must hear of in this activation.
    #[doc(hidden)]
    #[must_use]
    pub fn watched_sites(&self) -> crate::plan::SiteSet {
        self.host.watched_sites()
    }

    /// Says that this host has come to one of those, and returns what strikes it there.
    #[doc(hidden)]
    #[must_use]
    pub fn visit_site(&self, site: &Site) -> Option<crate::plan::Strike> {
        self.host.visit_site(site)
    }

    /// In `on_stop` of a graceful stop, keeps the peer running until it [halts](Context::halt).
    #[doc(hidden)]
    pub fn delay_stop(&mut self) {
        self.host.delay_stop();
    }

    /// Keeps a simulation from ending for a moment, since this peer is in the middle of something that may fail it.
    #[doc(hidden)]
    pub fn delay_end(&mut self) {
        self.host.delay_end();
    }

    /// Whether the simulation would be over without [`Context::delay_end`].
    #[doc(hidden)]
    #[must_use]
    pub fn is_past_end(&self) -> bool {
        self.host.is_past_end()
    }

    /// Quarantines a record that cannot be decoded, by moving it under the prefix [`SET_ASIDE`].
    pub fn set_aside(&mut self, key: &[u8]) {
        if let Some(value) = self.stored(key) {
            self.persist(&[SET_ASIDE, &self.now.as_nanos().to_be_bytes(), key].concat(), &value);
            self.forget(key);
        }
    }

    /// Reports a problem to the operator: a real node logs it, and a simulation adds it to the trace.
    pub fn warn(&mut self, warning: impl fmt::Display) {
        self.effects.warn(format_args!("{warning}"));
    }

    /// Stops this peer, as a crash would, when the handler returns. No write or other effect of this activation is
    /// applied. A real node exits with `why` as its error.
    pub fn halt(&mut self, why: impl fmt::Display) {
        self.effects.halt(format_args!("{why}"));
    }

    /// [Halts](Context::halt) a real server if its configuration selects an injected `bug`. Call this from
    /// [`Protocol::on_start`]. Tests and experiments are unaffected, even when they use real processes.
    pub fn refuse_bug_on_server(&mut self, bug: Option<impl fmt::Debug>) {
        if let Some(bug) = bug.filter(|_| self.host.is_server()) {
            self.halt(format_args!(
                "the injected bug {bug:?} is only for experiments; remove it from the configuration"
            ));
        }
    }

    /// Signs `bytes` with this peer's key.
    #[must_use]
    pub fn sign(&self, bytes: &[u8]) -> Signature {
        self.host.sign(self.me, bytes)
    }

    /// Returns whether `author` signed `bytes`. Returns false if this peer does not know the author's key.
    #[must_use]
    pub fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.host.verify(author, bytes, signature)
    }

    /// Returns this peer's public key. Any peer can pass it to `verify_key` to check this peer's signatures.
    #[must_use]
    pub fn public_key(&self) -> [u8; 32] {
        self.host.public_key(self.me)
    }

    /// Returns another peer's public key. Peers know all keys of their run, except in a lock-step child process.
    #[must_use]
    pub fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.host.public_key_of(peer)
    }

    /// Returns whether the owner of the public `key` signed `bytes`. The owner need not be a known peer.
    #[must_use]
    pub fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        self.host.verify_key(key, bytes, signature)
    }

    /// Reports progress towards the named target: `current` of `goal`. The target is met when `current >= goal`. The
    /// lab colours the peer from red to green accordingly.
    #[inline]
    pub fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.effects.progress(target, current, goal);
    }

    /// Marks this peer as done. It keeps serving other peers; a run completes when all peers are done at the same time.
    #[inline]
    pub fn done(&mut self) {
        self.effects.done();
    }

    /// Returns whether a trace is being recorded. Use it only to skip tracing work; behavior must not depend on it.
    #[inline]
    #[must_use]
    pub fn is_recording(&self) -> bool {
        self.effects.recording()
    }

    /// Adds a note to the trace. The note is formatted only if the run is recorded, so pass `format_args!(..)`.
    #[inline]
    pub fn note(&mut self, note: impl fmt::Display) {
        if self.effects.recording() {
            self.effects.observe(Observation::Note(format_args!("{note}")));
        }
    }

    /// Marks a named point in the code, for use as a [fault trigger](crate::plan::Trigger::Reached) or in a
    /// [reachability assertion](crate::coverage::Coverage::reachable).
    #[inline]
    pub fn reach(&mut self, point: &'static str) {
        if self.effects.recording() {
            self.effects.observe(Observation::Reached(point));
        }
    }

    /// Returns whether to take a rare but legal path now, such as compacting a log early or refusing a request as if
    /// overloaded (FoundationDB's `BUGGIFY`). The protocol must stay correct whatever this returns.
    ///
    /// A fault point fires only in the simulator, while a nemesis is active or after a
    /// [`Fault::FaultPoint`](crate::plan::Fault::FaultPoint), and at most once in an activation.
    #[must_use]
    pub fn fault_point(&self, name: &str) -> bool {
        self.host.fault_point(name)
    }

    /// Records that a client's [operation](crate::Launch::operation) completed. Like a message, the completion is held
    /// until the activation's writes are durable.
    pub fn complete(&mut self, id: u64, result: &str) {
        if self.effects.recording() {
            self.effects.observe(Observation::Completed { id, result });
        }
    }

    /// Records this peer's position in a layout defined by the protocol, such as an identifier ring. `x` runs from left
    /// to right and `y` from top to bottom, both from 0 to 1.
    #[inline]
    pub fn place(&mut self, x: f64, y: f64) {
        if self.effects.recording() {
            self.effects.observe(Observation::Placed { x, y });
        }
    }

    /// Like [`Context::place`], but places the peer on a ring. `position` runs from 0 to 1, clockwise from the top.
    pub fn place_on_ring(&mut self, position: f64) {
        let angle = position * std::f64::consts::TAU;
        self.place(0.5 + libm::sin(angle) / 2.0, 0.5 - libm::cos(angle) / 2.0);
    }

    /// Records the ranges of a key ring that this peer now owns, which may be none. Each is a (start, end) pair from 0
    /// to 1, clockwise from the top. Use [`Context::place_on_ring`] to position the peer itself on the ring.
    #[inline]
    pub fn cover(&mut self, ranges: impl IntoIterator<Item = (f64, f64)>) {
        if self.effects.recording() {
            let ranges: Vec<(f64, f64)> = ranges.into_iter().collect();
            self.effects.observe(Observation::Covers { ranges: &ranges });
        }
    }

    /// Records the current value of a metric, which can be plotted over time. Keep metric names short and few.
    #[inline]
    pub fn measure(&mut self, name: &str, value: u64) {
        if self.effects.recording() {
            self.effects.observe(Observation::Measured { name, value });
        }
    }

    /// Replaces this peer's outgoing links in the overlay relation `name` with `peers`, most important first. A
    /// relation starts empty, and `peers` may be empty. The lab can draw the links as of any time in the run.
    ///
    /// Call this when the set changes. Use a few short singular names, such as `successor` or `finger`.
    #[inline]
    pub fn relate(&mut self, name: &str, peers: impl IntoIterator<Item = PeerId>) {
        if self.effects.recording() {
            let peers: Vec<PeerId> = peers.into_iter().collect();
            self.effects.observe(Observation::Related { name, peers: &peers });
        }
    }

    /// Records that this peer joined a community (a sub-protocol or overlay). The lab draws each in its own view.
    #[inline]
    pub fn join(&mut self, community: &'static str) {
        if self.effects.recording() {
            self.effects.observe(Observation::Joined(community));
        }
    }

    /// Records that a statechart entered `state`.
    #[inline]
    pub fn enter(&mut self, state: &str) {
        if self.effects.recording() {
            self.effects.observe(Observation::Entered(state));
        }
    }

    /// Records that a statechart exited `state`.
    #[inline]
    pub fn exit(&mut self, state: &str) {
        if self.effects.recording() {
            self.effects.observe(Observation::Exited(state));
        }
    }
}
