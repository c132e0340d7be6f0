//! The object-safe traits behind [`Dynamic`], and their implementations for a concrete protocol. This is the only
//! runtime code that is compiled for each protocol, so keep it small.

use std::any::Any;
use std::fmt::Debug;
use std::marker::PhantomData;
use std::time::Duration;

use super::{Config, Dynamic, Message, Request, Timer};
use crate::facts::Payload;
use crate::{
    Announced, Announcement, Context, Effects, Init, Launch, Link, Measure, Observation, ParameterError, Parameters,
    PeerId, Protocol, Rng, Wire, WireError,
};

/// Selects the trait objects of a [`Dynamic`] protocol: [`Sendable`] or [`Local`].
pub trait Threading: Sized + 'static {
    /// The type-erased peer state.
    type State: ?Sized + AnyState<Self>;
    /// The type-erased configuration.
    type Config: ?Sized + AnyConfig<Self>;
    /// The type-erased message.
    type Message: ?Sized + AnyMessage<Self>;
    /// The type-erased timer.
    type Timer: ?Sized + AnyTimer<Self>;
}

/// Boxes the values of `P` as trait objects. Implemented if their types meet the bounds of the [`Threading`].
pub trait Erase<P: Launch>: Threading {
    /// Boxes a state.
    fn state(state: P) -> Box<Self::State>;
    /// Boxes a configuration.
    fn config(config: TypedConfig<P>) -> Box<Self::Config>;
    /// Boxes a message.
    fn message(message: TypedMessage<P>) -> Box<Self::Message>;
    /// Boxes a timer.
    fn timer(timer: TypedTimer<P>) -> Box<Self::Timer>;
}

/// Selects type-erased values that can move between threads, as the simulator requires.
#[derive(Debug)]
pub enum Sendable {}

/// Selects type-erased values that stay on one thread. This works for every protocol.
#[derive(Debug)]
pub enum Local {}

impl Threading for Sendable {
    type State = dyn AnyState<Self> + Send;
    type Config = dyn AnyConfig<Self> + Send + Sync;
    type Message = dyn AnyMessage<Self> + Send;
    type Timer = dyn AnyTimer<Self> + Send;
}

impl Threading for Local {
    type State = dyn AnyState<Self>;
    type Config = dyn AnyConfig<Self>;
    type Message = dyn AnyMessage<Self>;
    type Timer = dyn AnyTimer<Self>;
}

/// Generates the methods of [`Erase`]. Its two implementations differ only in the target of the unsizing coercion.
macro_rules! box_each {
    () => {
        fn state(state: P) -> Box<Self::State> {
            Box::new(state)
        }

        fn config(config: TypedConfig<P>) -> Box<Self::Config> {
            Box::new(config)
        }

        fn message(message: TypedMessage<P>) -> Box<Self::Message> {
            Box::new(message)
        }

        fn timer(timer: TypedTimer<P>) -> Box<Self::Timer> {
            Box::new(timer)
        }
    };
}

impl<P: Launch<Config: Send + Sync, Message: Send, Timer: Send> + Send + 'static> Erase<P> for Sendable {
    box_each!();
}

impl<P: Launch + 'static> Erase<P> for Local {
    box_each!();
}

/// A configuration, tagged with its protocol.
pub struct TypedConfig<P: Protocol>(pub(super) P::Config);

/// A message, tagged with its protocol.
pub struct TypedMessage<P: Protocol>(pub(super) P::Message);

/// A timer, tagged with its protocol.
pub struct TypedTimer<P: Protocol>(pub(super) P::Timer);

/// The input of one activation.
pub enum Input {
    Start,
    Message(PeerId, Box<dyn Any>),
    Timer(Box<dyn Any>),
    Request(Box<dyn Any>),
    Link(PeerId, Link),
    Stop,
}

/// The object-safe interface to a peer's state and handlers.
pub trait AnyState<T: Threading> {
    fn as_any(&self) -> &dyn Any;
    fn activate(&mut self, cx: &mut Context<'_, Dynamic<T>>, input: Input);
    fn announce(&mut self, config: &Config<T>, next: Announcement<'_, Dynamic<T>>);
}

/// The object-safe interface to a configuration and its protocol's associated functions: see [`Hosted`](super::Hosted).
pub trait AnyConfig<T: Threading> {
    fn as_any(&self) -> &dyn Any;
    fn new_peer(&self, init: Init) -> Dynamic<T>;
    fn draw_operation(&self, rng: &mut Rng, id: u64) -> Option<String>;
    fn list_operations(&self, id: u64) -> Option<Vec<String>>;
    fn think_time(&self) -> Option<Duration>;
    fn servers(&self) -> Option<crate::plan::Servers>;
    fn reconfigure(&self, parameters: &Parameters) -> Result<Config<T>, ParameterError>;
    fn parse_request(&self, text: &str) -> Option<Request>;
    fn decode_message(&self, bytes: &[u8]) -> Result<Message<T>, WireError>;
    fn max_message_bytes(&self) -> usize;
    fn batches(&self) -> bool;
}

/// The object-safe interface to a message: see [`Wire`].
pub trait AnyMessage<T: Threading> {
    fn as_any(&self) -> &dyn Any;
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
    fn as_debug(&self) -> &dyn Debug;
    fn duplicate(&self) -> Message<T>;
    fn kind(&self) -> &'static str;
    fn former_kind(&self) -> &'static str;
    fn packet_payload(&self) -> Option<Payload>;
    fn community(&self) -> &'static str;
    fn mentions(&self, visit: &mut dyn FnMut(PeerId));
    fn may_be_lost(&self) -> bool;
    fn encode(&self, buffer: &mut Vec<u8>);
    fn measure(&self) -> Measure;
}

/// The object-safe interface to a timer.
pub trait AnyTimer<T: Threading> {
    fn as_any(&self) -> &dyn Any;
    fn into_any(self: Box<Self>) -> Box<dyn Any>;
    fn as_debug(&self) -> &dyn Debug;
    fn duplicate(&self) -> Timer<T>;
}

/// The object-safe interface to a request.
pub trait AnyRequest: Any + Debug {}

impl<R: Any + Debug> AnyRequest for R {}

#[inline]
pub(super) fn cast<V: 'static>(value: &dyn Any) -> &V {
    value.downcast_ref().unwrap_or_else(|| mixed_protocols())
}

fn unbox<V: 'static>(value: Box<dyn Any>) -> V {
    *value.downcast().unwrap_or_else(|_| mixed_protocols())
}

#[cold]
fn mixed_protocols() -> ! {
    panic!("an erased value was used with a protocol other than the one that created it")
}

impl<P: Launch + 'static, T: Erase<P>> AnyState<T> for P {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn activate(&mut self, outer: &mut Context<'_, Dynamic<T>>, input: Input) {
        let cx = &mut Context::<P> {
            me: outer.me,
            clock: outer.clock.clone(),
            neighbors: outer.neighbors,
            rng: outer.rng.clone(),
            config: outer.config.downcast_ref::<P>(),
            host: outer.host,
            effects: &mut Forward::<P, T>(&mut *outer.effects, PhantomData),
        };
        match input {
            Input::Start => self.on_start(cx),
            Input::Message(from, message) => self.on_message(cx, from, unbox::<TypedMessage<P>>(message).0),
            Input::Timer(timer) => self.on_timer(cx, unbox::<TypedTimer<P>>(timer).0),
            Input::Request(request) => self.on_request(cx, unbox(request)),
            Input::Link(peer, link) => self.on_link(cx, peer, link),
            Input::Stop => self.on_stop(cx),
        }
        outer.rng = cx.rng.clone();
        outer.clock = cx.clock.clone();
    }

    fn announce(&mut self, config: &Config<T>, Announcement { now, rng, input }: Announcement<'_, Dynamic<T>>) {
        let input = match input {
            Announced::Start { neighbors } => Announced::Start { neighbors },
            Announced::Message(from, message) => Announced::Message(from, message.downcast_ref::<P>()),
            Announced::Timer(timer) => Announced::Timer(timer.downcast_ref::<P>()),
        };
        Launch::announce(self, config.downcast_ref::<P>(), Announcement { now, rng, input });
    }
}

impl<P: Launch + 'static, T: Erase<P>> AnyConfig<T> for TypedConfig<P> {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn new_peer(&self, init: Init) -> Dynamic<T> {
        Dynamic::new(P::init(&self.0, init))
    }

    fn draw_operation(&self, rng: &mut Rng, id: u64) -> Option<String> {
        P::operation(&self.0, rng, id)
    }

    fn list_operations(&self, id: u64) -> Option<Vec<String>> {
        P::all_operations(&self.0, id)
    }

    fn think_time(&self) -> Option<Duration> {
        P::think_time(&self.0)
    }

    fn servers(&self) -> Option<crate::plan::Servers> {
        P::servers(&self.0)
    }

    fn reconfigure(&self, parameters: &Parameters) -> Result<Config<T>, ParameterError> {
        Ok(Config::new::<P>(P::config_after(&self.0, parameters)?))
    }

    fn parse_request(&self, text: &str) -> Option<Request> {
        Some(Request::new(P::request_with(&self.0, text)?))
    }

    fn decode_message(&self, bytes: &[u8]) -> Result<Message<T>, WireError> {
        Ok(Message::new::<P>(P::Message::decode(bytes)?))
    }

    fn max_message_bytes(&self) -> usize {
        P::Message::MAX_BYTES
    }

    fn batches(&self) -> bool {
        P::batches(&self.0)
    }
}

impl<P: Launch + 'static, T: Erase<P>> AnyMessage<T> for TypedMessage<P> {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }

    fn as_debug(&self) -> &dyn Debug {
        &self.0
    }

    fn duplicate(&self) -> Message<T> {
        Message::new::<P>(self.0.clone())
    }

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

impl<P: Launch + 'static, T: Erase<P>> AnyTimer<T> for TypedTimer<P> {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }

    fn as_debug(&self) -> &dyn Debug {
        &self.0
    }

    fn duplicate(&self) -> Timer<T> {
        Timer::new::<P>(self.0.clone())
    }
}

/// Type-erases the effects of `P` and forwards them to the runtime.
struct Forward<'a, P, T: Threading>(&'a mut dyn Effects<Dynamic<T>>, PhantomData<P>);

impl<P: Launch + 'static, T: Erase<P>> Effects<P> for Forward<'_, P, T> {
    fn send(&mut self, to: PeerId, message: P::Message) {
        self.0.send(to, Message::new::<P>(message));
    }

    fn set_timer(&mut self, after: Duration, timer: P::Timer) {
        self.0.set_timer(after, Timer::new::<P>(timer));
    }

    fn indicate(&mut self, indication: P::Indication) {
        self.0.indicate(Box::new(indication));
    }

    fn persist(&mut self, key: &[u8], value: Option<&[u8]>) {
        self.0.persist(key, value);
    }

    fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.0.write(key, value);
    }

    fn write_behind(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) {
        self.0.write_behind(key, value);
    }

    fn progress(&mut self, target: &'static str, current: u64, goal: u64) {
        self.0.progress(target, current, goal);
    }

    fn done(&mut self) {
        self.0.done();
    }

    fn observe(&mut self, observation: Observation<'_>) {
        self.0.observe(observation);
    }

    fn recording(&self) -> bool {
        self.0.recording()
    }

    fn warn(&mut self, warning: std::fmt::Arguments<'_>) {
        self.0.warn(warning);
    }

    fn halt(&mut self, why: std::fmt::Arguments<'_>) {
        self.0.halt(why);
    }
}
