//! Records a run as a list of steps.

use std::any::Any;
use std::collections::BTreeMap;
use std::ops::Range;

use rumormill_core::coverage::hash;
use rumormill_core::dynamic::{Dynamic, Message, Timer};
use rumormill_core::trace::{EventId, TCP_CONTROL, TCP_RETRANSMISSION};
use rumormill_core::{Link, Wire, facts};
use rumormill_sim::engine::CheckedEngine;
use rumormill_sim::recording::text_of;
use rumormill_sim::shard::observer::{Hook, Observer};
use rumormill_sim::subject::Passage;

use super::details::{Describer, Details, whole_text};
use super::script::{Payload, Pending, Script};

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
    /// Whether the step's message has been delivered before.
    pub is_duplicate: bool,
}

impl Step {
    /// Whether the step applies an entry of the plan.
    pub const fn is_fault(&self) -> bool {
        self.peer == 0
    }

    /// Whether the step runs a handler of a peer.
    pub const fn is_activation(&self) -> bool {
        self.peer > 0
    }

    /// Whether the step is a start or a stop. The simulator triggers these, so a replay cannot omit them directly.
    pub const fn is_lifecycle(&self) -> bool {
        matches!(self.input, Input::Start | Input::Stop)
    }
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
        /// The hash of the message.
        content: u64,
    },
    Timer {
        /// The hash of the timer's text without its digits.
        kind: u64,
        /// The hash of the timer's text.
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
        Self::Timer { kind: hash(&text.replace(|letter: char| letter.is_ascii_digit(), "")), content: hash(&text) }
    }

    /// Whether this is an acknowledgement, a probe or a retransmission of simulated TCP.
    pub fn is_transport(self) -> bool {
        matches!(self, Self::Message { kind: TCP_CONTROL | TCP_RETRANSMISSION, .. })
    }

    /// Returns an input that is equal for all messages of one kind and sender, and for all timers of one kind.
    pub fn without_content(mut self) -> Self {
        if let Self::Message { content, .. } | Self::Timer { content, .. } = &mut self {
            *content = 0;
        }
        self
    }
}

/// A message that a step sent.
pub(super) struct Sent {
    /// The id of that step.
    pub origin: Option<usize>,
    pub to: u64,
    /// The input that the message is for its receiver.
    pub input: Input,
    pub is_delivered: bool,
    /// Why the message was lost.
    pub loss: Option<String>,
}

/// The steps of a run. The journal collects them as the observer of the run's shard.
#[derive(Default)]
pub(super) struct Journal {
    pub steps: Vec<Step>,
    /// The descriptions of activations, by step id.
    pub details: BTreeMap<usize, Details>,
    /// The messages of the recorded steps, by the events that sent them.
    pub sends: BTreeMap<EventId, Sent>,
    /// The number of steps, including those outside of `window`.
    pub count: usize,
    /// The range of step indices whose activations are recorded. Faults are always recorded.
    pub window: Range<usize>,
    /// Steps after this time are ignored.
    pub until: u64,
    /// Produces the `details`. Without it, only the steps are recorded.
    pub describer: Option<Describer>,
    /// The messages of the recorded steps, if they are wanted.
    pub passages: Option<Vec<Passage>>,
    /// The pending messages and timers. Set only in a replay.
    pub script: Option<Script>,
    /// Maps (peer, event that started a step) to that step's id.
    ids: BTreeMap<(u32, EventId), usize>,
    next: NextInput,
}

/// The input of the next step, which one hook announces before another begins that step.
#[derive(Default)]
struct NextInput {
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

    /// Returns the step with this id, if it is recorded.
    pub fn step(&self, id: usize) -> Option<&Step> {
        self.position(id).map(|index| &self.steps[index])
    }

    /// Whether a step is known to have changed, noted, written or sent anything.
    pub fn has_effects(&self, step: &Step) -> bool {
        self.details.get(&step.id).is_some_and(|details| !details.only_sends() || !details.sends.is_empty())
    }

    /// Returns the id of the recorded step that an event has started at a peer.
    fn id_of(&self, peer: u32, event: EventId) -> Option<usize> {
        self.ids.get(&(peer, event)).copied()
    }

    /// Whether the next activation will be recorded.
    fn is_in_window(&self) -> bool {
        self.window.contains(&self.count)
    }

    /// Begins a step with the input in `next`. Returns the activation count that seeds the handler's random numbers.
    fn begin(&mut self, time: u64, peer: u32, event: EventId, activation: u32) -> u32 {
        let NextInput { input, origin, is_duplicate, text, payload } = std::mem::take(&mut self.next);
        let mut step = Step { id: self.count, time, peer, event, activation, input, origin, is_duplicate };
        if let Some(script) = &mut self.script {
            script.pin(&mut step);
        }
        if step.is_fault() || self.is_in_window() {
            self.ids.insert((peer, event), step.id);
            self.steps.push(step);
            if self.describer.is_some() {
                self.details.insert(step.id, Details { text, payload, ..Details::default() });
            }
        }
        self.count += 1;
        step.activation
    }

    /// Prepares for the delivery of the message that the event `sent_by` has sent.
    fn expect_message(&mut self, from: u32, message: &Message, sent_by: EventId) {
        self.next = NextInput { input: Input::message(from, message), ..NextInput::default() };
        if self.describer.is_some() {
            self.next.payload = message.packet_payload();
            self.next.text = whole_text(message);
        }
        if let Some(sent) = self.sends.get_mut(&sent_by) {
            self.next.origin = sent.origin;
            self.next.is_duplicate = sent.is_delivered;
            sent.is_delivered = true;
        }
    }

    /// Prepares for the firing of a timer that the step `origin` has set.
    fn expect_timer(&mut self, timer: &Timer, origin: Option<usize>) {
        self.next = NextInput { input: Input::timer(timer), origin, ..NextInput::default() };
        if self.describer.is_some() {
            self.next.text = whole_text(timer);
        }
    }

    /// Records what a hook reports. [`Hook`] says what `event` is in each case.
    fn record(&mut self, time: u64, peer: u32, event: EventId, hook: Hook<'_, Dynamic>) {
        let step_of_event = self.id_of(peer, event);
        let is_in_window = self.is_in_window();
        match hook {
            // In a replay, the script records the firing as a step of its own.
            Hook::Fired(_) if self.script.is_some() => {}
            Hook::Fault(index) | Hook::Fired(index) => {
                self.next.input = Input::Fault(index);
                self.begin(time, 0, event, 0);
            }
            Hook::Request(index) => {
                self.next.input = Input::Request(index);
                self.next.origin = self.id_of(0, event);
            }
            Hook::Link(other, link) => self.next.input = Input::Link(other, link),
            Hook::Stop => self.next.input = Input::Stop,
            Hook::Message(from, message) if is_in_window => {
                if let Some(passages) = &mut self.passages {
                    passages.push(Passage { from, to: peer, is_arrival: true, message: message.clone() });
                }
                self.expect_message(from, message, event);
            }
            Hook::Timer(timer) if is_in_window => self.expect_timer(timer, step_of_event),
            // Outside of the window, the input only has to differ from a start.
            Hook::Message(..) | Hook::Timer(_) => self.next.input = Input::Timer { kind: 0, content: 0 },
            Hook::Disk(is_stored) => {
                if self.next.input == Input::Start
                    && let Some(describer) = &mut self.describer
                {
                    describer.losses.find_dropped_records(time, peer, is_stored);
                }
            }
            Hook::Before(state, activation) => {
                *activation = self.begin(time, peer, event, *activation);
                if is_in_window && let Some(describer) = &mut self.describer {
                    describer.before(peer, state);
                }
            }
            Hook::After(state, effects) => {
                if let Some(describer) = &mut self.describer {
                    let details = step_of_event.and_then(|id| self.details.get_mut(&id));
                    describer.after(time, peer, state, effects, details);
                }
            }
            Hook::Send(..) if step_of_event.is_none() => {}
            Hook::Send(to, id, message) => {
                let input = Input::message(peer, message);
                self.sends.insert(id, Sent { origin: step_of_event, to, input, is_delivered: false, loss: None });
                if let Some(passages) = &mut self.passages {
                    passages.push(Passage { from: peer, to: to as u32, is_arrival: false, message: message.clone() });
                }
                if let Some(script) = &mut self.script {
                    let payload = Payload::Message { from: peer, message: message.clone() };
                    script.hold(to, Pending::new(time, step_of_event, id, input, payload));
                }
            }
            Hook::SetTimer(due, timer) => {
                if let Some(script) = &mut self.script {
                    let input = Input::timer(timer);
                    let payload = Payload::Timer(timer.clone());
                    script.hold(peer.into(), Pending::new(due, step_of_event, event, input, payload));
                }
            }
        }
    }
}

impl Observer<Dynamic> for Journal {
    fn observe(&mut self, time: u64, peer: u32, event: EventId, hook: Hook<'_, Dynamic>) -> bool {
        if time <= self.until {
            self.record(time, peer, event, hook);
        }
        self.script.is_some()
    }
}
