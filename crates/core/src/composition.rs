//! Protocol composition: one protocol runs as a layer inside another.

use std::time::Duration;

use crate::effects::Observation;
use crate::plan::Situation;
use crate::{Context, Effects, Host, PeerId, Protocol, Signature};

/// Maps the messages, timers and disk keys of `Inner` into the outer protocol.
pub trait Stacks<Inner: Protocol>: Protocol {
    /// The prefix of every disk key of the inner protocol, so that two layers never share a key.
    const DISK_PREFIX: &'static str;

    /// Returns the inner protocol's part of the outer configuration.
    fn config(config: &Self::Config) -> &Inner::Config;

    /// Wraps a message of the inner protocol.
    fn message(inner: Inner::Message) -> Self::Message;

    /// Wraps a timer of the inner protocol.
    fn timer(inner: Inner::Timer) -> Self::Timer;
}

impl<P: Protocol> Context<'_, P> {
    /// Activates `Inner` within this activation and returns its indications for the outer protocol to handle.
    ///
    /// Typical use: `for indication in cx.embed(|cx| self.inner.on_message(cx, from, message)) { .. }`.
    pub fn embed<Inner>(&mut self, activate: impl FnOnce(&mut Context<'_, Inner>)) -> Vec<Inner::Indication>
    where
        Inner: Protocol,
        P: Stacks<Inner>,
    {
        self.embed_instance(P::config(self.config), P::DISK_PREFIX, P::message, P::timer, activate)
    }

    /// Like [`Context::embed`], for one of several instances of `Inner`. Takes arguments instead of a [`Stacks`] impl.
    pub fn embed_instance<Inner: Protocol>(
        &mut self,
        config: &Inner::Config,
        prefix: &str,
        message: impl Fn(Inner::Message) -> P::Message,
        timer: impl Fn(Inner::Timer) -> P::Timer,
        activate: impl FnOnce(&mut Context<'_, Inner>),
    ) -> Vec<Inner::Indication> {
        self.embed_with(config, prefix, |outer, to, inner| outer.send(to, message(inner)), timer, activate)
    }

    /// Like [`Context::embed_instance`], but `send` decides what becomes of each message that `Inner` sends.
    pub(crate) fn embed_with<Inner: Protocol>(
        &mut self,
        config: &Inner::Config,
        prefix: &str,
        send: impl FnMut(&mut dyn Effects<P>, PeerId, Inner::Message),
        timer: impl Fn(Inner::Timer) -> P::Timer,
        activate: impl FnOnce(&mut Context<'_, Inner>),
    ) -> Vec<Inner::Indication> {
        let host = PrefixedHost { host: self.host, prefix };
        let mut lift = Lift { outer: &mut *self.effects, prefix, send, timer, indications: Vec::new() };
        let mut inner = Context {
            me: self.me,
            clock: self.clock.clone(),
            neighbors: self.neighbors,
            rng: self.rng.clone(),
            config,
            host: &host,
            effects: &mut lift,
        };
        activate(&mut inner);
        // The outer protocol continues the inner one's random stream, so that no number is drawn twice.
        self.rng = inner.rng.clone();
        self.clock = inner.clock.clone();
        lift.indications
    }
}

/// An adapter that converts the inner protocol's effects into effects of the outer protocol.
struct Lift<'a, Outer: Protocol, Inner: Protocol, M, T> {
    outer: &'a mut dyn Effects<Outer>,
    prefix: &'a str,
    send: M,
    timer: T,
    indications: Vec<Inner::Indication>,
}

impl<Outer: Protocol, Inner: Protocol, M, T> Effects<Inner> for Lift<'_, Outer, Inner, M, T>
where
    M: FnMut(&mut dyn Effects<Outer>, PeerId, Inner::Message),
    T: Fn(Inner::Timer) -> Outer::Timer,
{
    fn send(&mut self, to: PeerId, message: Inner::Message) {
        (self.send)(self.outer, to, message);
    }

    fn set_timer(&mut self, after: Duration, timer: Inner::Timer) {
        self.outer.set_timer(after, (self.timer)(timer));
    }

    fn indicate(&mut self, indication: Inner::Indication) {
        self.indications.push(indication);
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.outer.persist(&prefixed(self.prefix, key), value);
    }

    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.outer.write_behind(prefixed(self.prefix, &key), value);
    }

    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.outer.progress(target, current, goal);
    }

    fn done(&mut self) {
        self.outer.done();
    }

    fn observe(&mut self, observation: Observation<'_>) {
        self.outer.observe(observation);
    }

    fn recording(&self) -> bool {
        self.outer.recording()
    }

    fn warn(&mut self, warning: std::fmt::Arguments<'_>) {
        self.outer.warn(warning);
    }

    fn halt(&mut self, why: std::fmt::Arguments<'_>) {
        self.outer.halt(why);
    }
}

/// The inner protocol's view of the host, which prefixes all disk keys.
struct PrefixedHost<'a> {
    host: &'a dyn Host,
    prefix: &'a str,
}

impl Host for PrefixedHost<'_> {
    fn fault_point(&self, name: &str) -> bool {
        self.host.fault_point(name)
    }

    fn clock_steps(&self, me: PeerId) -> i64 {
        self.host.clock_steps(me)
    }

    fn sign(&self, me: PeerId, bytes: &[u8]) -> Signature {
        self.host.sign(me, bytes)
    }

    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        self.host.verify(author, bytes, signature)
    }

    fn public_key(&self, me: PeerId) -> [u8; 32] {
        self.host.public_key(me)
    }

    fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        self.host.public_key_of(peer)
    }

    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        self.host.verify_key(key, bytes, signature)
    }

    fn stored(&self, me: PeerId, key: &[u8]) -> Option<Vec<u8>> {
        self.host.stored(me, &prefixed(self.prefix, key))
    }

    fn scan(&self, me: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        let own = self.prefix.len();
        self.host.scan(me, &prefixed(self.prefix, prefix), &mut |key, value| visit(&key[own..], value));
    }

    fn is_rolled_back(&self, me: PeerId) -> bool {
        self.host.is_rolled_back(me)
    }

    fn situation(&self) -> Situation {
        self.host.situation()
    }

    fn delay_stop(&self) {
        self.host.delay_stop();
    }

    fn delay_end(&self) {
        self.host.delay_end();
    }

    fn is_past_end(&self) -> bool {
        self.host.is_past_end()
    }

    fn is_server(&self) -> bool {
        self.host.is_server()
    }

    fn peer_id(&self, number: u32) -> Option<PeerId> {
        self.host.peer_id(number)
    }

    fn peer_number(&self, id: PeerId) -> Option<u32> {
        self.host.peer_number(id)
    }
}

fn prefixed(prefix: &str, key: &[u8]) -> Vec<u8> {
    [prefix.as_bytes(), key].concat()
}

#[cfg(test)]
mod tests {
    use serde::{Deserialize, Serialize};

    use super::*;
    use crate::testing::{Effect, TestPeer};
    use crate::{Never, Wire};

    /// Adds each received number to a persisted counter and replies with the total.
    struct Counter;

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Count(u8);

    impl Wire for Count {}

    impl Protocol for Counter {
        type Config = u8;
        type Message = Count;
        type Timer = u8;
        type Request = Never;
        type Indication = u64;

        fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Count(more): Count) {
            let before = cx.stored(b"count").map_or(0, |value| value[0]);
            cx.persist(b"count", &[before + more]);
            cx.send(from, Count(before + more));
            cx.set_timer(Duration::from_secs(1), *cx.config);
            let drawn = cx.rng.next_u64();
            cx.indicate(drawn);
        }
    }

    /// Embeds a counter, and uses the same disk key as the counter.
    struct Outer(Counter);

    #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
    struct Wrapped(Count);

    impl Wire for Wrapped {}

    impl Protocol for Outer {
        type Config = (u8, u8);
        type Message = Wrapped;
        type Timer = (&'static str, u8);
        type Request = Never;
        type Indication = (u64, u64);

        fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, Wrapped(inner): Wrapped) {
            cx.persist(b"count", &[99]);
            for drawn in cx.embed(|cx| self.0.on_message(cx, from, inner)) {
                let own = cx.rng.next_u64();
                cx.indicate((drawn, own));
            }
        }
    }

    impl Stacks<Counter> for Outer {
        const DISK_PREFIX: &'static str = "counter/";

        fn config(config: &(u8, u8)) -> &u8 {
            &config.1
        }

        fn message(inner: Count) -> Wrapped {
            Wrapped(inner)
        }

        fn timer(inner: u8) -> (&'static str, u8) {
            ("counter", inner)
        }
    }

    #[test]
    fn inner_effects_are_mapped_to_the_outer_protocol() {
        let mut peer = TestPeer::new(Outer(Counter), (1, 7), PeerId(1), &[]);
        let persist = |key: &[u8], value| Effect::Persist { key: key.to_vec(), value: Some(vec![value]) };
        for count in 1..=2 {
            let effects = peer.message(PeerId(2), Wrapped(Count(1)));
            let [own, inner, send, timer, Effect::Indicate((drawn, after))] = effects.as_slice() else {
                panic!("{effects:?}")
            };
            assert_eq!([own, inner], [&persist(b"count", 99), &persist(b"counter/count", count)]);
            assert_eq!(send, &Effect::Send { to: PeerId(2), message: Wrapped(Count(count)) });
            assert_eq!(timer, &Effect::SetTimer { after: Duration::from_secs(1), timer: ("counter", 7) });
            assert_ne!(drawn, after, "no number is drawn twice");
        }
    }

    #[test]
    fn embedded_protocol_scan_is_scoped_to_key_prefix() {
        let mut peer = TestPeer::new(Outer(Counter), (1, 7), PeerId(1), &[]);
        peer.message(PeerId(2), Wrapped(Count(1)));
        let mut seen = Vec::new();
        peer.activate(|_, cx| {
            cx.embed::<Counter>(|cx| cx.scan(b"", |key, value| seen.push((key.to_vec(), value.to_vec()))));
        });
        assert_eq!(seen, [(b"count".to_vec(), vec![1])]);
    }
}
