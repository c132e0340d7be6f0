//! Records a run as a list of steps.

use std::any::Any;
use std::collections::BTreeMap;
use std::ops::Range;

use rumormill_core::coverage::hash;
use rumormill_core::dynamic::{Dynamic, Message, Timer};
use rumormill_core::trace::{EventId, TCP_CONTROL, TCP_RETRANSMISSION};
use rumormill_core::{Link, Wire, facts};

use super::details::{Describer, Details, whole_text};
use super::script::{Payload, Script};
use crate::engine::CheckedEngine;
use crate::recording::text_of;
use crate::shard::observer::{Hook, Observer};

/// A fault or an activation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Step {
    /// The step's index in the original run. Like `time`, `event` and `activation`, it is the same in every replay.
    pub id: usize,
    pub time: u64,
    /// The activated peer, or 0 for a fault.
    pub peer: u32,
    pub event: EventId,
    /// The peer's activation count, which seeds the handler's random numbers.
    pub activation: u32,
    pub input: Input,
    /// The id of the step that sent the message or set the timer.
    pub origin: Option<usize>,
    pub is_duplicate: bool,
}

/// The input that a step handles. Faults and requests are identified by their index in the timeline.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Input {
    #[default]
    Start,
    Stop,
    Fault(usize),
    Request(usize),
    /// A change of the link to this peer.
    Link(u32, Link),
    Message {
        from: u32,
        kind: &'static str,
        content: u64,
    },
    Timer {
        kind: u64,
        content: u64,
    },
}

impl Input {
    pub fn message(from: u32, message: &Message) -> Self {
        Self::Message { from, kind: message.kind(), content: message.measure().hash }
    }

    /// Creates the input for a timer. Timers whose texts differ only in digits, such as an epoch, share a `kind`.
    pub fn timer(timer: &Timer) -> Self {
        let text = text_of(timer);
        Self::Timer { kind: hash(&text.replace(|c: char| c.is_ascii_digit(), "")), content: hash(&text) }
    }

    /// Whether this is an acknowledgement, a probe or a retransmission of simulated TCP.
    pub fn is_transport(self) -> bool {
        matches!(self, Self::Message { kind: TCP_CONTROL | TCP_RETRANSMISSION, .. })
    }

    pub fn without_content(mut self) -> Self {
        if let Self::Message { content, .. } | Self::Timer { content, .. } = &mut self {
            *content = 0;
        }
        self
    }
}

/// A message that a step sent.
pub(super) struct Sent {
    pub origin: Option<usize>,
    pub to: u64,
    pub input: Input,
    pub is_delivered: bool,
    /// Why the message was lost.
    pub loss: Option<String>,
}

#[derive(Default)]
pub(super) struct Journal {
    pub steps: Vec<Step>,
    /// The descriptions of activations, by step id.
    pub details: BTreeMap<usize, Details>,
    pub sends: BTreeMap<EventId, Sent>,
    /// The number of steps, including those outside of `window`.
    pub count: usize,
    /// The range of step indices whose activations are recorded. Faults are always recorded.
    pub window: Range<usize>,
    /// Steps after this time are ignored.
    pub until: u64,
    pub describer: Option<Describer>,
    /// The pending messages and timers. Set only in a replay.
    pub script: Option<Script>,
    /// Maps (peer, event that started a step) to that step's id.
    ids: BTreeMap<(u32, EventId), usize>,
    next: Next,
}

/// The input of the next activation.
#[derive(Default)]
struct Next {
    input: Input,
    origin: Option<usize>,
    is_duplicate: bool,
    text: String,
    payload: Option<facts::Payload>,
}

impl Journal {
    pub fn new(window: Range<usize>, until: u64, describer: Option<Describer>) -> Self {
        Self { window, until, describer, ..Self::default() }
    }

    /// Returns the journal that is installed as the run's observer, if any.
    pub fn of(run: &mut CheckedEngine) -> Option<&mut Self> {
        (run.shards[0].observer.as_deref_mut()? as &mut dyn Any).downcast_mut()
    }

    /// Returns the index in `steps` of the step with this id.
    pub fn position(&self, id: usize) -> Option<usize> {
        self.steps.binary_search_by_key(&id, |step| step.id).ok()
    }

    /// Begins a step with the input in `next`. Returns the activation count that seeds the handler's random numbers.
    fn begin(&mut self, time: u64, peer: u32, event: EventId, activation: u32) -> u32 {
        let Next { input, origin, is_duplicate, text, payload } = std::mem::take(&mut self.next);
        let mut step = Step { id: self.count, time, peer, event, activation, input, origin, is_duplicate };
        if let Some(script) = &mut self.script {
            script.pin(&mut step);
        }
        if peer == 0 || self.window.contains(&self.count) {
            self.ids.insert((peer, event), step.id);
            self.steps.push(step);
            self.details
                .extend(self.describer.is_some().then(|| (step.id, Details { text, payload, ..Details::default() })));
        }
        self.count += 1;
        step.activation
    }
}

impl Observer<Dynamic> for Journal {
    fn observe(&mut self, time: u64, peer: u32, event: EventId, hook: Hook<'_, Dynamic>) -> bool {
        let origin = self.ids.get(&(peer, event)).copied();
        let is_recorded = self.window.contains(&self.count);
        let text = |input| if self.describer.is_some() { whole_text(input) } else { String::new() };
        match hook {
            _ if time > self.until => {}
            // In a replay, the script records the firing as a step of its own.
            Hook::Fired(_) if self.script.is_some() => {}
            Hook::Fault(index) | Hook::Fired(index) => {
                self.next.input = Input::Fault(index);
                self.begin(time, 0, event, 0);
            }
            Hook::Request(index) => {
                self.next.input = Input::Request(index);
                self.next.origin = self.ids.get(&(0, event)).copied();
            }
            Hook::Link(other, link) => self.next.input = Input::Link(other, link),
            Hook::Stop => self.next.input = Input::Stop,
            Hook::Message(from, message) if is_recorded => {
                let payload = self.describer.as_ref().and_then(|_| message.packet_payload());
                self.next =
                    Next { input: Input::message(from, message), payload, text: text(message), ..Next::default() };
                if let Some(sent) = self.sends.get_mut(&event) {
                    self.next.origin = sent.origin;
                    self.next.is_duplicate = std::mem::replace(&mut sent.is_delivered, true);
                }
            }
            Hook::Timer(timer) if is_recorded => {
                self.next = Next { input: Input::timer(timer), origin, text: text(timer), ..Next::default() };
            }
            // Outside of the window, the input only has to differ from a start.
            Hook::Message(..) | Hook::Timer(_) => self.next.input = Input::Timer { kind: 0, content: 0 },
            Hook::Disk(is_stored) if self.next.input == Input::Start => {
                self.describer.iter_mut().for_each(|describer| describer.losses.start(time, peer, is_stored));
            }
            Hook::Before(state, activation) => {
                *activation = self.begin(time, peer, event, *activation);
                self.describer.iter_mut().filter(|_| is_recorded).for_each(|describer| describer.before(peer, state));
            }
            Hook::After(state, effects) => {
                if let Some(describer) = &mut self.describer {
                    describer.after(time, peer, state, effects, origin.and_then(|id| self.details.get_mut(&id)));
                }
            }
            Hook::Send(to, id, message) if origin.is_some() => {
                let input = Input::message(peer, message);
                self.sends.insert(id, Sent { origin, to, input, is_delivered: false, loss: None });
                self.script.iter_mut().for_each(|script| {
                    script.hold(to, time, origin, id, input, Payload::Message(peer, message.clone()))
                });
            }
            Hook::SetTimer(due, timer) => {
                if let Some(script) = &mut self.script {
                    script.hold(peer.into(), due, origin, event, Input::timer(timer), Payload::Timer(timer.clone()));
                }
            }
            _ => {}
        }
        self.script.is_some()
    }
}
