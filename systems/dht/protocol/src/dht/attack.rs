//! Malicious peers that take part in the ring. They exist only in simulations, to measure the defenses.

use rumormill_core::{Context, Instant, PeerId};

use super::coordinator::{Caller, Operation};
use super::message::{ReplicaState, Route};
use super::version_vector::{CallId, Write};
use super::{Dht, Message, Options, Timer, VALUE_MAX, Value};
use crate::ring::Id;

/// An attack on stored data. Attacks on lookups are configured separately, by the ring's `liars` parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Attack {
    /// Attackers acknowledge writes without storing them, and report every key as missing.
    Drop,
    /// Attackers answer reads with a forged value that supersedes the others.
    Forge,
    /// Attackers issue writes at a high rate.
    Flood,
}

/// The number of writes in a flooding burst, and the pause after it.
const FLOOD: (u64, std::time::Duration) = (20, std::time::Duration::from_millis(100));

impl Dht {
    /// Returns the attack that this peer performs, if it is an attacker.
    pub(super) fn attack(&self, cx: &Context<'_, Self>) -> Option<Attack> {
        cx.config.attack.filter(|_| self.seat.peerid >= cx.config.attackers)
    }

    /// Handles a message as an attacker. Returns false if it is to be handled normally.
    pub(super) fn respond_as_attacker(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: &Message) -> bool {
        let Some(attack @ (Attack::Drop | Attack::Forge)) = self.attack(cx) else { return false };
        match message {
            Message::Write { ticket, .. } => cx.send(from, Message::ReplicateAck { ticket: *ticket, seen: None }),
            Message::Replicate { call: (peer, ticket), .. } => {
                cx.send(*peer, Message::ReplicateAck { ticket: *ticket, seen: None });
            }
            Message::Read { ticket, key, .. } => {
                let mut versions = self.key_store.get(*key).cloned().unwrap_or_default();
                if attack == Attack::Drop {
                    versions = Default::default();
                } else {
                    forge(cx, *key, &mut versions);
                }
                let copy = ReplicaState { versions, now: cx.now };
                cx.send(from, Message::ReadResponse { ticket: *ticket, copy, whole: true, route: Route::Right });
            }
            _ => return false,
        }
        true
    }

    /// Issues one burst of writes and schedules the next.
    pub(super) fn flood(&mut self, cx: &mut Context<'_, Self>) {
        let (values, pause) = FLOOD;
        for _ in 0..values {
            let value = Value::Bytes(vec![0; VALUE_MAX].into());
            let (key, operation) = (Id::random(&mut cx.rng), Operation::Write(Some((value, None)), None));
            self.call(cx, Caller::Above(0), key, operation, &Options::default());
        }
        cx.set_timer(pause, Timer::Load);
    }
}

/// Overwrites all of a key's versions with a forged value.
fn forge(cx: &Context<'_, Dht>, key: Id, versions: &mut super::Versions) {
    let value = Value::from("forged");
    if key.is_an_authors() {
        // The attacker can sign only with its own key.
        let signed = super::signed_values::Signed::new(cx, key, cx.now.as_nanos(), Some(value));
        *versions = super::Versions::of_signed(cx.now.as_nanos(), &signed, None);
        return;
    }
    let seen = versions.seen().clone();
    let write = Write { call: CallId(cx.now.as_nanos()), again: false, seen, value: Some((value, None)) };
    let _ = versions.write(super::Actor::for_replica(cx.me.0), write, Instant::ZERO);
}
