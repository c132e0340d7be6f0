//! Lists a run's events with the full text of each message, which a recorded trace truncates.

use std::collections::BTreeMap;
use std::sync::mpsc::{Sender, channel};

use rumormill_core::Instant;
use rumormill_core::dynamic::Dynamic;
use rumormill_core::trace::{Event, EventId, Kind};

use super::subject::{Purpose, Subject, advance, guarded};
use crate::Settings;
use crate::engine::Control;
use crate::shard::observer::{Hook, Observer};

/// An observer that forwards the full text of each sent or delivered message, with the id of its send event. The
/// channel is drained after each simulation time window.
struct Texts(Sender<(EventId, String)>);

impl Observer<Dynamic> for Texts {
    fn observe(&mut self, _: u64, _: u32, event: EventId, hook: Hook<'_, Dynamic>) -> bool {
        if let (Hook::Send(_, sent, message), _) | (Hook::Message(_, message), sent) = (hook, event) {
            _ = self.0.send((sent, format!("{message:?}")));
        }
        false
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
    ) -> Result<(), String> {
        let (sender, receiver) = channel();
        let mut texts = BTreeMap::<EventId, Vec<String>>::new();
        let mut complete = |event: &Event| {
            receiver.try_iter().for_each(|(sent, text)| texts.entry(sent).or_default().push(text));
            let sent = match (event.kind, event.cause) {
                (Kind::Sent, _) => event.id,
                (Kind::Delivered, Some(sent)) => sent,
                _ => return sink(event),
            };
            let mut pending = texts.remove(&sent).unwrap_or_default();
            sink(&Event { text: pending.pop().unwrap_or_default(), ..event.clone() });
            texts.extend((!pending.is_empty()).then_some((sent, pending)));
        };
        guarded(|| {
            let mut run = self.start(settings, Purpose::Record)?;
            run.shards[0].observer = Some(Box::new(Texts(sender)));
            advance(&mut run, Instant::MAX, &mut complete, is_cancelled);
            run.report().refusal().map_or(Ok(()), |why| Err(why.into()))
        })
    }
}
