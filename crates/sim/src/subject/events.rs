//! Lists a run's events with the full text of each message, which a recorded trace truncates.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, Sender, channel};

use rumormill_core::Instant;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::trace::{Event, EventId, Kind};

use super::RunError;
use super::{Purpose, Subject, advance, guarded};
use crate::Settings;
use crate::engine::Control;
use crate::shard::observer::{Hook, Observer};

/// An observer that forwards the full text of each sent or delivered message, with the id of its send event. The
/// channel is drained after each simulation time window.
struct TextSender(Sender<(EventId, String)>);

impl Observer<Dynamic> for TextSender {
    fn observe(&mut self, _: u64, _: u32, event: EventId, hook: Hook<'_, Dynamic>) -> bool {
        match hook {
            Hook::Send(_, sent, message) => _ = self.0.send((sent, format!("{message:?}"))),
            Hook::Message(_, message) => _ = self.0.send((event, format!("{message:?}"))),
            _ => {}
        }
        false
    }
}

/// Puts the texts from a [`TextSender`] into the events of their messages.
struct TextReceiver {
    receiver: Receiver<(EventId, String)>,
    /// The texts that no event has used yet, by the id of their send event.
    pending: BTreeMap<EventId, Vec<String>>,
}

impl TextReceiver {
    /// Passes an event on to `sink`, with the full text if it sends or delivers a message.
    fn forward(&mut self, event: &Event, sink: &mut dyn FnMut(&Event)) {
        for (sent, text) in self.receiver.try_iter() {
            self.pending.entry(sent).or_default().push(text);
        }
        let sent = match (event.kind, event.cause) {
            (Kind::Sent, _) => event.id,
            (Kind::Delivered, Some(sent)) => sent,
            _ => return sink(event),
        };
        let mut texts = self.pending.remove(&sent).unwrap_or_default();
        sink(&Event { text: texts.pop().unwrap_or_default(), ..event.clone() });
        if !texts.is_empty() {
            self.pending.insert(sent, texts);
        }
    }
}

impl Subject {
    /// Simulates a run and passes every event to `sink`. Send and delivery events carry the untruncated message text.
    ///
    /// # Errors
    /// When the settings are invalid, the run is refused, or the protocol panics outside of its handlers.
    pub fn events(
        &self,
        settings: &Settings,
        sink: &mut dyn FnMut(&Event),
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<(), RunError> {
        let (sender, receiver) = channel();
        let mut texts = TextReceiver { receiver, pending: BTreeMap::new() };
        guarded(|| {
            let mut run = self.start(settings, Purpose::Record)?;
            run.shards[0].observer = Some(Box::new(TextSender(sender)));
            advance(&mut run, Instant::MAX, &mut |event| texts.forward(event, sink), is_cancelled);
            run.report().check_accepted()
        })
    }
}
