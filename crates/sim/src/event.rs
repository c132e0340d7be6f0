//! The compact representation of queued events.

use std::marker::PhantomData;

use rumormill_core::dynamic::Hosted;
use rumormill_core::plan::DiskFate;
use rumormill_core::trace::Kind;
use rumormill_core::{Launch, Protocol};
use serde::{Deserialize, Serialize};

use crate::calendar::Entry;
use crate::recording::Recording;

/// The maximum size of an event with an inline message or timer. Larger payloads are boxed.
pub(crate) const EVENT_BYTES: usize = 32;

/// The compile-time choice of event layout and recorder.
pub trait Layout<P: Protocol>: 'static {
    /// The representation of a queued message.
    type Message: Hold<P::Message>;
    /// The representation of a queued timer.
    type Timer: Hold<P::Timer>;
    /// The trace recorder of each shard.
    type Recorder: Recording;
}

/// Combines a message representation, a timer representation and a recorder.
pub struct Shape<M, T, R>(PhantomData<(M, T, R)>);

impl<P, M, T, R> Layout<P> for Shape<M, T, R>
where
    P: Protocol,
    M: Hold<P::Message> + 'static,
    T: Hold<P::Timer> + 'static,
    R: Recording,
{
    type Message = M;
    type Timer = T;
    type Recorder = R;
}

/// Defines how a message or timer is stored in a queued event: inline or boxed.
pub trait Hold<V>: Clone + Send {
    /// Wraps a value for the queue.
    fn hold(value: V) -> Self;
    /// Unwraps the value.
    fn release(self) -> V;
    /// Borrows the value.
    fn value(&self) -> &V;
}

/// A message or timer that is stored in the event itself, without a box.
#[derive(Clone)]
pub struct Inline<V>(V);

impl<V: Clone + Send> Hold<V> for Inline<V> {
    #[inline]
    fn hold(value: V) -> Self {
        Self(value)
    }

    #[inline]
    fn release(self) -> V {
        self.0
    }

    fn value(&self) -> &V {
        &self.0
    }
}

#[derive(Clone)]
pub(crate) struct Boxed<V>(Box<V>);

impl<V: Clone + Send> Hold<V> for Boxed<V> {
    #[inline]
    fn hold(value: V) -> Self {
        Self(Box::new(value))
    }

    #[inline]
    fn release(self) -> V {
        *self.0
    }

    fn value(&self) -> &V {
        &self.0
    }
}

/// A scheduled event.
#[derive(Clone)]
pub struct Event<M, T, C> {
    /// The destination peer's number, or 0 for a run-wide event.
    pub to: u32,
    /// For a message, the sender's number. For an event that a peer scheduled for itself, that peer's incarnation.
    pub from: u32,
    /// The trace event that caused this one.
    pub cause: C,
    /// What happens at the event.
    pub input: Input<M, T>,
}

pub(crate) type EventOf<P, F> =
    Event<<F as Layout<P>>::Message, <F as Layout<P>>::Timer, <<F as Layout<P>>::Recorder as Recording>::Cause>;

/// The content of an [`Event`]: a message, a timer, or a step of the simulator itself.
#[derive(Clone, Serialize, Deserialize)]
pub enum Input<M, T> {
    /// A message arrives at the peer.
    Message(M),
    /// A timer of the peer fires.
    Timer(T),
    /// The oldest pending writes on the peer's disk become durable.
    Flush,
    /// A slow peer is ready to handle its next input.
    Wake,
    /// Churn takes the peer down.
    Leave,
    /// Churn restarts the peer.
    Return(DiskFate),
    /// Boots the initial peers.
    Begin,
    /// Applies the fault at this timeline index. If the event is addressed to a peer, the fault is a scheduled request,
    /// which is delivered to that peer.
    Fault(u32),
    /// Wakes the director, which generates adaptive faults.
    Direct,
    /// Tells the peer that this session with `other` has begun, or that the last one has ended if `session` is 0.
    Link {
        /// The number of the peer at the other end of the link.
        other: u32,
        /// The number of the new session, or 0 if the last one has ended.
        session: u32,
    },
    /// The peer notices that it has no session with this other peer, or tries to reconnect.
    Poll(u32),
}

impl<M, T> Input<M, T> {
    /// Converts the message or timer.
    pub(crate) fn map<N, U>(self, message: impl FnOnce(M) -> N, timer: impl FnOnce(T) -> U) -> Input<N, U> {
        match self {
            Self::Message(kept) => Input::Message(message(kept)),
            Self::Timer(kept) => Input::Timer(timer(kept)),
            Self::Flush => Input::Flush,
            Self::Wake => Input::Wake,
            Self::Leave => Input::Leave,
            Self::Return(disk) => Input::Return(disk),
            Self::Begin => Input::Begin,
            Self::Fault(place) => Input::Fault(place),
            Self::Direct => Input::Direct,
            Self::Link { other, session } => Input::Link { other, session },
            Self::Poll(other) => Input::Poll(other),
        }
    }

    pub(crate) fn as_ref(&self) -> Input<&M, &T> {
        match self {
            Self::Message(kept) => Input::Message(kept),
            Self::Timer(kept) => Input::Timer(kept),
            Self::Flush => Input::Flush,
            Self::Wake => Input::Wake,
            Self::Leave => Input::Leave,
            Self::Return(disk) => Input::Return(*disk),
            Self::Begin => Input::Begin,
            Self::Fault(place) => Input::Fault(*place),
            Self::Direct => Input::Direct,
            &Self::Link { other, session } => Input::Link { other, session },
            Self::Poll(other) => Input::Poll(*other),
        }
    }
}

impl<M, T, C> Event<M, T, C> {
    /// Creates an event that comes from the plan instead of a peer.
    pub(crate) fn planned(to: u32, cause: C, input: Input<M, T>) -> Self {
        Self { to, from: 0, cause, input }
    }
}

impl<M, T, C> Entry for Event<M, T, C> {
    /// Run-wide events have source 0, so they precede peer events with the same timestamp.
    #[inline]
    fn source(&self) -> u32 {
        if matches!(self.input, Input::Message(_)) { self.from } else { self.to }
    }
}

/// Returns whether an event with these message and timer types is small enough to store them inline.
pub(crate) const fn fits<M, T>() -> bool {
    size_of::<Option<Event<M, T, ()>>>() <= EVENT_BYTES
}

// An event with a message of up to 12 bytes must fit in 24 bytes.
const _: () = assert!(size_of::<Option<Event<Inline<[u32; 3]>, Inline<u64>, ()>>>() <= 24);
const _: () = assert!(size_of::<Option<Event<Boxed<[u64; 9]>, Boxed<[u64; 9]>, ()>>>() == 24);

/// An observation for the trace.
#[derive(Clone)]
pub struct Observed {
    /// The kind of the trace event.
    pub kind: Kind,
    /// The name of what was observed, such as a note or a measurement. May be empty.
    pub name: String,
    /// The text of the trace event. May be empty.
    pub text: String,
    /// The value of a measurement, or the number of peers in a `Related` event.
    pub value: u64,
    /// A community that the peer joined.
    pub(crate) community: &'static str,
}

/// A protocol that the engine can run: a [`Simulate`], or [`Dynamic`](rumormill_core::dynamic::Dynamic).
pub trait Simulable: Hosted<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static {}

impl<P: Hosted<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static> Simulable for P {}

/// A protocol that can be simulated. Implemented automatically for every [`Launch`] with thread-safe types.
pub trait Simulate: Launch<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static {}

impl<P: Launch<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static> Simulate for P {}
