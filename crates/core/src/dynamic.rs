//! Type erasure at the handlers, so that a runtime is compiled once for all protocols.
//!
//! [`Dynamic`] is a [`Protocol`] that wraps any other. Its state, configuration, messages and timers are boxed trait
//! objects, and it forwards every input and effect unchanged. A runtime that is generic over [`Hosted`] and
//! instantiated for `Dynamic` in a non-generic function is compiled in its own crate; the protocol's crate compiles
//! only its handlers and a thin adapter.
//!
//! The cost is one allocation for each peer, message, timer, request and indication that is not zero-sized, and a
//! few virtual calls for each activation. Only runtimes need this module.

use std::any::Any;
use std::fmt::{self, Debug};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::facts::Payload;
use crate::{
    Announcement, Context, Init, Launch, Link, Measure, ParameterError, Parameters, PeerId, Protocol, Rng, Wire,
    WireError,
};
use adapter::{
    AnyConfig, AnyMessage, AnyRequest, AnyState, AnyTimer, Input, TypedConfig, TypedMessage, TypedTimer, cast,
};

mod adapter;
mod checks;

pub use adapter::{Erase, Local, Sendable, Threading};
pub use checks::{coverage, property};

/// Makes the calling crate compile the adapters of its protocols, including the encoding of their messages. Call it
/// once, in the crate's root, under `#[cfg(debug_assertions)]`: a release build would compile them twice.
///
/// A build that is not optimized for speed reuses the generic instances of its dependencies. So the crates and tests
/// that run these protocols need not compile them again, and do not get the slow instances of an unoptimized crate.
#[doc(hidden)]
#[macro_export]
macro_rules! compile_adapters {
    ($($protocol:ty),+) => {
        #[doc(hidden)]
        #[inline(never)]
        pub fn compile_adapters() {
            $(
                ::std::hint::black_box(<$crate::dynamic::Config>::new::<$protocol> as fn(_) -> _);
                ::std::hint::black_box($crate::dynamic::Config::<$crate::dynamic::Local>::new::<$protocol> as fn(_) -> _);
            )+
        }
    };
}

/// The runtime's interface to a protocol. Implemented for every [`Launch`] and for [`Dynamic`].
///
/// Mirrors the static items of [`Launch`] and [`Wire`], adding a `config` argument that carries the concrete type.
pub trait Hosted: Protocol {
    /// See [`Launch::init`].
    fn new_peer(config: &Self::Config, init: Init) -> Self;

    /// See [`Launch::operation`].
    fn draw_operation(config: &Self::Config, rng: &mut Rng, id: u64) -> Option<String>;

    /// See [`Launch::all_operations`].
    fn list_operations(config: &Self::Config, id: u64) -> Option<Vec<String>> {
        let _ = (config, id);
        None
    }

    /// See [`Launch::think_time`].
    fn client_think_time(config: &Self::Config) -> Option<crate::Duration> {
        let _ = config;
        None
    }

    /// See [`Launch::servers`].
    fn tested_servers(config: &Self::Config) -> Option<crate::plan::Servers> {
        let _ = config;
        None
    }

    /// See [`Launch::config`].
    ///
    /// # Errors
    /// When the protocol rejects the parameters.
    fn reconfigure(config: &Self::Config, parameters: &Parameters) -> Result<Self::Config, ParameterError>;

    /// See [`Launch::request`].
    fn parse_request(config: &Self::Config, text: &str) -> Option<Self::Request>;

    /// See [`Wire::decode`].
    ///
    /// # Errors
    /// When the bytes are not a message of the protocol.
    fn decode_message(config: &Self::Config, bytes: &[u8]) -> Result<Self::Message, WireError>;

    /// See [`Wire::MAX_BYTES`].
    fn max_message_bytes(config: &Self::Config) -> usize;

    /// Returns whether the runtime should call [`Hosted::announce_next`].
    fn takes_announcements(config: &Self::Config) -> bool;

    /// Notifies a peer of its next activation in advance.
    fn announce_next(&mut self, config: &Self::Config, next: Announcement<'_, Self>);
}

impl<P: Launch> Hosted for P {
    #[inline]
    fn new_peer(config: &P::Config, init: Init) -> Self {
        P::init(config, init)
    }

    fn draw_operation(config: &P::Config, rng: &mut Rng, id: u64) -> Option<String> {
        P::operation(config, rng, id)
    }

    fn list_operations(config: &P::Config, id: u64) -> Option<Vec<String>> {
        P::all_operations(config, id)
    }

    fn client_think_time(config: &P::Config) -> Option<crate::Duration> {
        P::think_time(config)
    }

    fn tested_servers(config: &P::Config) -> Option<crate::plan::Servers> {
        P::servers(config)
    }

    fn reconfigure(config: &P::Config, parameters: &Parameters) -> Result<P::Config, ParameterError> {
        P::config_after(config, parameters)
    }

    fn parse_request(config: &P::Config, text: &str) -> Option<P::Request> {
        P::request_with(config, text)
    }

    #[inline]
    fn decode_message(_: &P::Config, bytes: &[u8]) -> Result<P::Message, WireError> {
        P::Message::decode(bytes)
    }

    #[inline]
    fn max_message_bytes(_: &P::Config) -> usize {
        P::Message::MAX_BYTES
    }

    #[inline]
    fn takes_announcements(config: &P::Config) -> bool {
        P::batches(config)
    }

    fn announce_next(&mut self, config: &P::Config, next: Announcement<'_, Self>) {
        self.announce(config, next);
    }
}

/// The type-erased state of one peer. `T` selects whether the erased values are `Send`.
///
/// All erased values in a run must come from one protocol; otherwise the handlers and `downcast_ref` panic.
pub struct Dynamic<T: Threading = Sendable>(Box<T::State>);

/// The configuration of a [`Dynamic`] protocol.
pub struct Config<T: Threading = Sendable>(Box<T::Config>);

/// A message of a [`Dynamic`] protocol. Decode it with [`Hosted::decode_message`] and read its size limit from
/// [`Hosted::max_message_bytes`]: the static items of [`Wire`] cannot know the concrete type.
pub struct Message<T: Threading = Sendable>(Box<T::Message>);

/// A timer of a [`Dynamic`] protocol.
pub struct Timer<T: Threading = Sendable>(Box<T::Timer>);

/// A request to a [`Dynamic`] protocol.
pub struct Request(Box<dyn AnyRequest>);

impl<T: Threading> Dynamic<T> {
    /// Type-erases a peer's state.
    pub fn new<P: Launch>(state: P) -> Self
    where
        T: Erase<P>,
    {
        Self(T::state(state))
    }

    /// Returns the concrete state as `Any`, for code that does not know its type.
    #[must_use]
    pub fn as_any(&self) -> &dyn Any {
        self.0.as_any()
    }

    /// Downcasts to the concrete state.
    #[inline]
    #[must_use]
    pub fn downcast_ref<P: 'static>(&self) -> &P {
        cast(self.as_any())
    }

    /// Clones the state, which must be a `P`. The type-erased interface omits `Clone` because it is optional.
    #[must_use]
    pub fn clone_as<P: Launch + Clone + 'static>(&self) -> Self
    where
        T: Erase<P>,
    {
        Self::new(self.downcast_ref::<P>().clone())
    }
}

impl<T: Threading> Config<T> {
    /// Type-erases a configuration of `P`.
    pub fn new<P: Launch>(config: P::Config) -> Self
    where
        T: Erase<P>,
    {
        Self(T::config(TypedConfig(config)))
    }

    /// Downcasts to the concrete configuration.
    #[inline]
    #[must_use]
    pub fn downcast_ref<P: Protocol + 'static>(&self) -> &P::Config {
        &cast::<TypedConfig<P>>(self.0.as_any()).0
    }
}

impl<T: Threading> Message<T> {
    /// Type-erases a message of `P`.
    pub fn new<P: Launch>(message: P::Message) -> Self
    where
        T: Erase<P>,
    {
        Self(T::message(TypedMessage(message)))
    }

    /// Downcasts to the concrete message.
    #[inline]
    #[must_use]
    pub fn downcast_ref<P: Protocol + 'static>(&self) -> &P::Message {
        &cast::<TypedMessage<P>>(self.0.as_any()).0
    }
}

impl<T: Threading> Timer<T> {
    /// Type-erases a timer of `P`.
    pub fn new<P: Launch>(timer: P::Timer) -> Self
    where
        T: Erase<P>,
    {
        Self(T::timer(TypedTimer(timer)))
    }

    /// Downcasts to the concrete timer.
    #[inline]
    #[must_use]
    pub fn downcast_ref<P: Protocol + 'static>(&self) -> &P::Timer {
        &cast::<TypedTimer<P>>(self.0.as_any()).0
    }
}

impl Request {
    /// Type-erases a request.
    pub fn new(request: impl Debug + 'static) -> Self {
        Self(Box::new(request))
    }
}

impl<T: Threading> Protocol for Dynamic<T> {
    type Config = Config<T>;
    type Message = Message<T>;
    type Timer = Timer<T>;
    type Request = Request;
    type Indication = Box<dyn Debug>;

    fn on_start(&mut self, cx: &mut Context<'_, Self>) {
        self.0.activate(cx, Input::Start);
    }

    fn on_message(&mut self, cx: &mut Context<'_, Self>, from: PeerId, message: Message<T>) {
        self.0.activate(cx, Input::Message(from, message.0.into_any()));
    }

    fn on_timer(&mut self, cx: &mut Context<'_, Self>, timer: Timer<T>) {
        self.0.activate(cx, Input::Timer(timer.0.into_any()));
    }

    fn on_request(&mut self, cx: &mut Context<'_, Self>, request: Request) {
        self.0.activate(cx, Input::Request(request.0));
    }

    fn on_link(&mut self, cx: &mut Context<'_, Self>, peer: PeerId, link: Link) {
        self.0.activate(cx, Input::Link(peer, link));
    }

    fn on_stop(&mut self, cx: &mut Context<'_, Self>) {
        self.0.activate(cx, Input::Stop);
    }
}

impl<T: Threading> Hosted for Dynamic<T> {
    fn new_peer(config: &Config<T>, init: Init) -> Self {
        config.0.new_peer(init)
    }

    fn draw_operation(config: &Config<T>, rng: &mut Rng, id: u64) -> Option<String> {
        config.0.draw_operation(rng, id)
    }

    fn list_operations(config: &Config<T>, id: u64) -> Option<Vec<String>> {
        config.0.list_operations(id)
    }

    fn client_think_time(config: &Config<T>) -> Option<crate::Duration> {
        config.0.think_time()
    }

    fn tested_servers(config: &Config<T>) -> Option<crate::plan::Servers> {
        config.0.servers()
    }

    fn reconfigure(config: &Config<T>, parameters: &Parameters) -> Result<Config<T>, ParameterError> {
        config.0.reconfigure(parameters)
    }

    fn parse_request(config: &Config<T>, text: &str) -> Option<Request> {
        config.0.parse_request(text)
    }

    fn decode_message(config: &Config<T>, bytes: &[u8]) -> Result<Message<T>, WireError> {
        config.0.decode_message(bytes)
    }

    fn max_message_bytes(config: &Config<T>) -> usize {
        config.0.max_message_bytes()
    }

    fn takes_announcements(config: &Config<T>) -> bool {
        config.0.batches()
    }

    fn announce_next(&mut self, config: &Config<T>, next: Announcement<'_, Self>) {
        AnyState::announce(&mut *self.0, config, next);
    }
}

impl<T: Threading> Wire for Message<T> {
    fn kind(&self) -> &'static str {
        self.0.kind()
    }

    fn former_kind(&self) -> &'static str {
        self.0.former_kind()
    }

    fn packet_payload(&self) -> Option<Payload> {
        self.0.packet_payload()
    }

    fn community(&self) -> &'static str {
        self.0.community()
    }

    fn mentions(&self, visit: &mut dyn FnMut(PeerId)) {
        self.0.mentions(visit);
    }

    fn may_be_lost(&self) -> bool {
        self.0.may_be_lost()
    }

    fn encode(&self, buffer: &mut Vec<u8>) {
        self.0.encode(buffer);
    }

    fn measure(&self) -> Measure {
        self.0.measure()
    }
}

/// Serializes the encoded message as a byte string.
impl<T: Threading> Serialize for Message<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        self.encode(&mut bytes);
        serializer.serialize_bytes(&bytes)
    }
}

/// Required by [`Wire`]. Always fails, because the bytes do not name the concrete type.
impl<'de, T: Threading> Deserialize<'de> for Message<T> {
    fn deserialize<D: Deserializer<'de>>(_: D) -> Result<Self, D::Error> {
        Err(serde::de::Error::custom("an erased message has no type to decode to; use Hosted::decode_message"))
    }
}

impl<T: Threading> Clone for Message<T> {
    fn clone(&self) -> Self {
        self.0.duplicate()
    }
}

impl<T: Threading> Clone for Timer<T> {
    fn clone(&self) -> Self {
        self.0.duplicate()
    }
}

impl<T: Threading> Debug for Message<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.as_debug().fmt(f)
    }
}

impl<T: Threading> Debug for Timer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.as_debug().fmt(f)
    }
}

impl Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests;
