//! The interfaces that a runtime implements: it receives effects, and provides signatures and disk reads.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::facts::Site;
use crate::plan::Situation;
use crate::{PeerId, Protocol};

/// A sink for effects, such as the simulator's queue, a socket, a model checker or a `Vec` in a test.
pub trait Effects<P: Protocol> {
    /// Sends a message. It may be lost, and is delivered at most once unless the network duplicates it.
    fn send(&mut self, to: PeerId, message: P::Message);

    /// Schedules `timer` to fire once, `after` from now on the peer's local clock.
    fn set_timer(&mut self, after: Duration, timer: P::Timer);

    /// Reports an indication to the layer above.
    fn indicate(&mut self, indication: P::Indication);

    /// Writes `value` under `key` on the peer's disk; `None` removes the key.
    fn persist(&mut self, key: &[u8], value: Option<&[u8]>);

    /// Like [`Effects::persist`], but takes ownership, so that the runtime need not copy the key and the value.
    fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.persist(&key, value.as_deref());
    }

    /// Like [`Effects::write`], but later effects do not wait, so they may be visible even if a crash loses this write.
    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.write(key, value);
    }

    /// Reports progress towards a target: `current` of `goal`.
    fn progress(&mut self, target: &'static str, current: u64, goal: u64);

    /// Marks the peer as done. It keeps serving other peers.
    fn done(&mut self);

    /// Adds an observation of the protocol's internals to the trace. Called only if [`Effects::recording`] is true.
    fn observe(&mut self, observation: Observation<'_>);

    /// Returns whether the run is recorded. If it is not, formatting can be skipped.
    fn recording(&self) -> bool;

    /// Reports a problem to the operator, whether or not the run is recorded.
    fn warn(&mut self, warning: fmt::Arguments<'_>) {
        if self.recording() {
            self.observe(Observation::Note(warning));
        }
    }

    /// Stops the peer when the activation ends, and discards the activation's other effects.
    fn halt(&mut self, why: fmt::Arguments<'_>) {
        self.warn(why);
    }
}

/// Information that a protocol reports only to the trace.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Observation<'a> {
    /// The peer joined the named community.
    Joined(&'static str),
    /// A statechart entered this state.
    Entered(&'a str),
    /// A statechart exited this state.
    Exited(&'a str),
    /// The peer's position in a layout defined by the protocol. Both coordinates are from 0 to 1.
    Placed {
        /// The horizontal position, from left to right.
        x: f64,
        /// The vertical position, from top to bottom.
        y: f64,
    },
    /// The ranges of a key ring that the peer owns.
    Covers {
        /// (start, end) pairs, from 0 to 1 clockwise from the top.
        ranges: &'a [(f64, f64)],
    },
    /// The current value of a metric, which can be plotted over time.
    Measured {
        /// The metric's name, for example `log`.
        name: &'a str,
        /// The current value.
        value: u64,
    },
    /// Replaces the peer's outgoing links in a relation. The set may be empty.
    Related {
        /// The relation's name, for example `successor`.
        name: &'a str,
        /// The peers, most important first.
        peers: &'a [PeerId],
    },
    /// A human-readable note.
    Note(fmt::Arguments<'a>),
    /// The peer reached the code location with this name.
    Reached(&'static str),
    /// A client's operation completed.
    Completed {
        /// The operation's id.
        id: u64,
        /// Its result.
        result: &'a str,
    },
    /// A named note that the web UI displays: see [`view`](crate::view).
    Published {
        /// One of the [`NOTES`](crate::view::NOTES).
        name: &'static str,
        /// The ID of the operation that the note refers to, or 0 if there is none.
        value: u64,
        /// The note's fields, separated by tabs.
        text: fmt::Arguments<'a>,
    },
}

/// The services that a runtime provides to an activation: signatures and disk reads.
pub trait Host {
    /// Signs `bytes` with the key of `me`.
    fn sign(&self, me: PeerId, bytes: &[u8]) -> Signature;

    /// Returns whether `author` signed `bytes`. Returns false if the author's key is unknown.
    fn verify(&self, author: PeerId, bytes: &[u8], signature: &Signature) -> bool;

    /// Returns the 32-byte Ed25519 public key (RFC 8032) of `me`.
    fn public_key(&self, me: PeerId) -> [u8; 32];

    /// Returns the public key of `peer`, if it is known.
    fn public_key_of(&self, peer: PeerId) -> Option<[u8; 32]> {
        let _ = peer;
        None
    }

    /// Returns whether the owner of the public `key` signed `bytes`.
    fn verify_key(&self, key: &[u8; 32], bytes: &[u8], signature: &Signature) -> bool;

    /// Returns the durable value of `key` on the disk of `me`.
    fn stored(&self, me: PeerId, key: &[u8]) -> Option<Vec<u8>>;

    /// Calls `visit` with every key that starts with `prefix` and its value, in byte order.
    fn scan(&self, me: PeerId, prefix: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]));

    /// Returns whether the runtime detected a possible disk rollback when it started `me`.
    fn is_rolled_back(&self, me: PeerId) -> bool {
        let _ = me;
        false
    }

    /// Returns whether the [fault point](crate::Context::fault_point) with this name fires now.
    fn fault_point(&self, name: &str) -> bool {
        let _ = name;
        false
    }

    /// Returns the sum of the steps by which the clock of `me` has been set forward, in nanoseconds.
    fn clock_steps(&self, me: PeerId) -> i64 {
        let _ = me;
        0
    }

    /// See [`Context::situation`](crate::Context::situation).
    #[doc(hidden)]
    fn situation(&self) -> Situation {
        Situation::default()
    }

    /// See [`Context::planned_command`](crate::Context::planned_command).
    #[doc(hidden)]
    fn planned_command(&self) -> Option<Vec<String>> {
        None
    }

    /// See [`Context::watched_sites`](crate::Context::watched_sites).
    #[doc(hidden)]
    fn watched_sites(&self) -> crate::plan::SiteSet {
        Default::default()
    }

    /// See [`Context::visit_site`](crate::Context::visit_site).
    #[doc(hidden)]
    fn visit_site(&self, site: &Site) -> Option<crate::plan::Strike> {
        let _ = site;
        None
    }

    /// See [`Context::delay_stop`](crate::Context::delay_stop).
    #[doc(hidden)]
    fn delay_stop(&self) {}

    /// See [`Context::delay_end`](crate::Context::delay_end).
    #[doc(hidden)]
    fn delay_end(&self) {}

    /// See [`Context::is_past_end`](crate::Context::is_past_end).
    #[doc(hidden)]
    fn is_past_end(&self) -> bool {
        false
    }

    /// Returns whether this is a real server: a standalone node, as opposed to a peer of a test or an experiment.
    fn is_server(&self) -> bool {
        false
    }

    /// Returns the id of the peer with this number, if there is one.
    fn peer_id(&self, number: u32) -> Option<PeerId> {
        Some(PeerId(number.into()))
    }

    /// Returns the number of the peer with this id, if it has one.
    fn peer_number(&self, id: PeerId) -> Option<u32> {
        id.0.try_into().ok()
    }
}

/// An Ed25519 signature (RFC 8032).
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Signature(pub [u8; 64]);

impl fmt::Debug for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "sig:{:02x}{:02x}{:02x}{:02x}…", self.0[0], self.0[1], self.0[2], self.0[3])
    }
}

impl Serialize for Signature {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        // Serde supports arrays of at most 32 elements, so serialize two halves, which encode to the same 64 bytes.
        let (low, high) = self.0.split_at(32);
        let halves: (&[u8; 32], &[u8; 32]) = match (low.try_into(), high.try_into()) {
            (Ok(low), Ok(high)) => (low, high),
            _ => unreachable!("64 bytes are twice 32"),
        };
        halves.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Signature {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let (low, high) = <([u8; 32], [u8; 32])>::deserialize(deserializer)?;
        let mut bytes = [0; 64];
        bytes[..32].copy_from_slice(&low);
        bytes[32..].copy_from_slice(&high);
        Ok(Self(bytes))
    }
}
