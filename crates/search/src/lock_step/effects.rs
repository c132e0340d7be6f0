//! The runtime of a Rust protocol in a lock-step child. It collects effects and forwards queries to the host.

use std::collections::BTreeMap;
use std::fmt;

use rumormill_core::plan::Situation;
use rumormill_core::time::nanos;
use rumormill_core::{Duration, Effects, Host, Measure, Observation, PeerId, Protocol, Signature, Wire};
use rumormill_sim::recording::{text_of, text_within};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};

use super::wire::{Description, Effect, Octets, Query};

/// The maximum number of characters in the description of a message or timer.
const TEXT_MAX: usize = 4_000;

/// A peer's pending timers. They need not be serializable, so the host gets only their numbers.
pub(super) type Timers<T> = BTreeMap<u64, T>;

pub(super) struct Collector<'a, P: Protocol> {
    pub(super) effects: Vec<Effect>,
    pub(super) timers: &'a mut Timers<P::Timer>,
}

fn raw(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).unwrap_or_default()
}

impl<P: Protocol> Effects<P> for Collector<'_, P> {
    fn send(&mut self, to: PeerId, message: P::Message) {
        let (mut encoded, Measure { bytes, hash }) = (Vec::new(), message.measure());
        message.encode(&mut encoded);
        let description = Some(Description { text: text_within(&message, TEXT_MAX), bytes, hash });
        self.effects.push(Effect::Send {
            to: vec![to.0],
            // The wire format has room for one kind. Send the former kind, which the nemesis also uses in-process.
            kind: message.former_kind().into(),
            body: raw(&Octets(encoded)),
            description,
        });
    }

    fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        let number = self.timers.last_key_value().map_or(0, |(last, _)| last + 1);
        let text = Some(text_within(&timer, TEXT_MAX));
        self.effects.push(Effect::Timer { after: nanos(after), body: raw(&number), text });
        self.timers.insert(number, timer);
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.effects.push(Effect::Indicate(text_of(&indication)));
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.effects.push(Effect::Write { key: key.into(), value: value.map(Into::into), wait: true });
    }

    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.effects.push(Effect::Write { key: Octets(key), value: value.map(Octets), wait: false });
    }

    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.effects.push(Effect::Progress(target.into(), current, goal));
    }

    fn done(&mut self) {
        self.effects.push(Effect::Done);
    }

    fn observe(&mut self, observation: Observation<'_>) {
        self.effects.push(match observation {
            Observation::Joined(community) => Effect::Join(community.into()),
            Observation::Entered(state) => Effect::Enter(state.into()),
            Observation::Exited(state) => Effect::Exit(state.into()),
            Observation::Placed { x, y } => Effect::Place(x, y),
            Observation::Covers { ranges } => Effect::Cover(ranges.into()),
            Observation::Measured { name, value } => Effect::Measure(name.into(), value),
            Observation::Related { name, peers } => Effect::Relate(name.into(), peers.iter().map(|id| id.0).collect()),
            Observation::Note(note) => Effect::Note(note.to_string()),
            Observation::Reached(point) => Effect::Reach(point.into()),
            Observation::Completed { id, result } => Effect::Complete(id, result.into()),
            Observation::Published { name, value, text } => Effect::Publish(name.into(), value, text.to_string()),
            _ => return,
        });
    }

    fn recording(&self) -> bool {
        true
    }

    fn warn(&mut self, warning: fmt::Arguments<'_>) {
        self.effects.push(Effect::Warn(warning.to_string()));
    }

    fn halt(&mut self, why: fmt::Arguments<'_>) {
        self.effects.push(Effect::Halt(why.to_string()));
    }
}

pub(super) struct QueryHost<'a> {
    pub(super) ask: &'a dyn Fn(Query) -> Vec<Octets>,
    /// Sends a query that is not a [`Query`], as the name and the value of its only field.
    pub(super) ask_extra: &'a dyn Fn(&str, Option<&str>) -> Vec<Octets>,
    pub(super) peers: u32,
    pub(super) is_rolled_back: bool,
}

impl QueryHost<'_> {
    fn array<const N: usize>(&self, query: Query) -> [u8; N] {
        (self.ask)(query).pop().and_then(|octets| octets.0.try_into().ok()).unwrap_or([0; N])
    }
}

impl Host for QueryHost<'_> {
    fn sign(&self, _: PeerId, bytes: &[u8]) -> Signature {
        Signature(self.array(Query::Sign(bytes.into())))
    }

    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool {
        !(self.ask)(Query::Verify(author.0, bytes.into(), signature.0[..].into())).is_empty()
    }

    fn public_key(&self, _: PeerId) -> [u8; 32] {
        self.array(Query::PublicKey)
    }

    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool {
        !(self.ask)(Query::VerifyKey(key[..].into(), bytes.into(), signature.0[..].into())).is_empty()
    }

    fn stored(&self, _: PeerId, key: &[u8]) -> Option<Vec<u8>> {
        (self.ask)(Query::Stored(key.into())).pop().map(|value| value.0)
    }

    fn scan(&self, _: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8])) {
        for [key, value] in (self.ask)(Query::Scan(prefix.into())).as_chunks().0 {
            visit(&key.0, &value.0);
        }
    }

    fn is_rolled_back(&self, _: PeerId) -> bool {
        self.is_rolled_back
    }

    fn fault_point(&self, name: &str) -> bool {
        !(self.ask_extra)("fault_point", Some(name)).is_empty()
    }

    fn clock_steps(&self, _: PeerId) -> i64 {
        let answer = (self.ask_extra)("clock_steps", None).pop();
        answer.and_then(|digits| String::from(digits).parse().ok()).unwrap_or(0)
    }

    fn situation(&self) -> Situation {
        let answer = (self.ask_extra)("situation", None).pop();
        answer.and_then(|json| serde_json::from_slice(&json.0).ok()).unwrap_or_default()
    }

    fn peer_id(&self, number: u32) -> Option<PeerId> {
        if (1..=self.peers).contains(&number) { Some(PeerId(number.into())) } else { None }
    }

    fn peer_number(&self, id: PeerId) -> Option<u32> {
        id.0.try_into().ok().filter(|number| (1..=self.peers).contains(number))
    }
}
