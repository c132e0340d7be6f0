//! Applies the effects of activations.

use std::borrow::Cow;

use rumormill_core::assertions::ASSERTION;
use rumormill_core::facts::Complaint;
use rumormill_core::time::nanos;
use rumormill_core::trace::Kind;
use rumormill_core::{Measure, PeerId, Wire};

use super::activate::Trigger;
use super::buffer::Effect;
use super::guards::SHORT_TIMER;
use super::observer::Hook;
use super::{CauseOf, Shard};
use crate::digest::Entry;
use crate::event::{Event, Hold, Input, Layout, Simulable};
use crate::network::{Fate, Loss, Packet};
use crate::peers::targets::TargetState;
use crate::peers::{DONE, FINISHED, SKEWED, UP};
use crate::recording::{Recording, name_of, text_of};

impl<P: Simulable, F: Layout<P>> Shard<P, F> {
    #[inline]
    pub(super) fn apply_effect(&mut self, trigger: &Trigger<CauseOf<P, F>>, effect: Effect<P>) {
        match effect {
            Effect::Send { message, .. } if self.is_flooded(trigger, &message) => {}
            Effect::SetTimer { timer, .. } if self.is_flooded(trigger, &timer) => {}
            Effect::SetTimer { after, timer } if nanos(after) < SHORT_TIMER && self.is_livelocked(trigger, &timer) => {}
            Effect::Send { to, message } => self.send(trigger, to, message),
            Effect::SetTimer { after, timer } => self.set_timer(trigger, nanos(after), timer),
            Effect::Progress { target, current, goal } => self.progress(trigger, target, current, goal),
            Effect::Done => self.done(trigger),
            Effect::Observe(observed) => {
                let number = self.first + trigger.index as u32;
                if observed.kind == Kind::Note && self.director.iter().any(|it| it.watches_note(&observed.name)) {
                    self.direct(|director, _| director.noted(trigger.time, number, &observed));
                }
                if observed.kind == Kind::Note && observed.name == ASSERTION {
                    self.assertions.noted(&observed.text, observed.value);
                }
                if let Some(activity) = self.activity.as_mut().filter(|_| observed.kind == Kind::Note) {
                    activity.noted(number, &observed);
                }
                self.recorder.write(trigger.time, number, observed.kind, trigger.cause, |event| {
                    event.name = Cow::Owned(observed.name);
                    event.text = observed.text;
                    event.value = observed.value;
                    if observed.kind == Kind::Joined {
                        event.community = Cow::Borrowed(observed.community);
                    }
                });
            }
            Effect::Skipped(kind) => {
                self.recorder.write(trigger.time, self.first + trigger.index as u32, kind, trigger.cause, |_| {});
            }
            Effect::SendIn { other, session } => self.send_in(trigger.index, other, session),
            Effect::Persist(..) => unreachable!("the disk handles writes"),
        }
    }

    #[inline]
    fn send(&mut self, trigger: &Trigger<CauseOf<P, F>>, to: PeerId, message: P::Message) {
        let &Trigger { time, index, .. } = trigger;
        let from = self.first + index as u32;
        let meta = &mut self.cells[index].meta;
        let sequence = meta.sends;
        meta.sends = sequence.wrapping_add(1);
        let measure = message.measure();
        self.tally.messages.sent += 1;
        self.tally.messages.bytes += u64::from(measure.bytes);
        let place = u64::from(from) << 32 | u64::from(sequence);
        self.tally.digest.add(Entry::Send, time, place, measure.hash ^ to.0.rotate_left(32));
        let cause = self.record_send(trigger, to, measure, &message);
        if self.notify(trigger, Hook::Send(to.0, F::Recorder::id(cause).unwrap_or_default(), &message)) {
            return;
        }
        let fate = if to.0.wrapping_sub(1) >= u64::from(self.shared.peers) {
            Fate::Lost(Loss::UnknownReceiver)
        } else if self.sessions.is_some() && !self.is_connected(time, from, to.0 as u32) {
            Fate::Lost(Loss::Disconnected)
        } else if measure.bytes as usize > P::max_message_bytes(&self.config) {
            Fate::Lost(Loss::TooLong)
        } else {
            let packet = Packet { time, from, to: to.0 as u32, sequence, bytes: measure.bytes };
            let fate = self.network.fate(packet);
            let fate = self.sessions.as_ref().map_or(fate, |sessions| sessions.in_order(packet, fate));
            if F::Recorder::ON && (self.director.is_some() || self.itemized.is_some()) && packet.to != from {
                self.signal_send(packet, &message, fate);
            }
            fate
        };
        let is_checked = self.shared.check_codec && !matches!(fate, Fate::Lost(_));
        let message = if is_checked { self.through_codec(message, measure) } else { message };
        match fate {
            Fate::Arrives(at) => self.dispatch(at, to.0 as u32, from, cause, message),
            Fate::Duplicated(at, again) => {
                self.tally.messages.duplicated += 1;
                self.dispatch(at, to.0 as u32, from, cause, message.clone());
                self.dispatch(again, to.0 as u32, from, cause, message);
            }
            Fate::Lost(loss) => {
                self.tally.messages.dropped += 1;
                self.record_loss(time, from, to, cause, &message, loss);
                if !matches!(loss, Loss::UnknownReceiver | Loss::Disconnected) {
                    self.end_session(time, from, to.0 as u32);
                }
            }
        }
    }

    /// Schedules the delivery of a message, in this shard or the receiver's.
    #[inline]
    fn dispatch(&mut self, at: u64, to: u32, from: u32, cause: CauseOf<P, F>, message: P::Message) {
        let event = Event { to, from, cause, input: Input::Message(F::Message::hold(message)) };
        if self.sessions.is_some() && to != from {
            self.append_input(at, from, event);
        } else if to.wrapping_sub(self.first) < self.cells.len() as u32 {
            self.calendar.push(at, event);
        } else {
            self.outgoing[((to - 1) / self.shared.per_shard) as usize].push((at, event));
        }
    }

    /// Returns the message after an encode/decode round trip. Fails the run if that changes the message.
    fn through_codec(&mut self, message: P::Message, measure: Measure) -> P::Message {
        self.encoded.clear();
        message.encode(&mut self.encoded);
        let wrong = match P::decode_message(&self.config, &self.encoded) {
            Ok(decoded) if decoded.measure() == measure => return decoded,
            Ok(decoded) => format!("decodes to {}", text_of(&decoded)),
            Err(rumormill_core::WireError::NoCodec) => return message,
            Err(error) => error.to_string(),
        };
        self.failure
            .get_or_insert(Complaint::failure(format!("{} does not survive its codec: {wrong}", text_of(&message))));
        message
    }

    #[inline]
    fn set_timer(&mut self, trigger: &Trigger<CauseOf<P, F>>, after: u64, timer: P::Timer) {
        let &Trigger { time, index, cause } = trigger;
        let meta = self.cells[index].meta;
        let after = if meta.is(SKEWED) { self.clocks[&(index as u64)].run_duration(after) } else { after };
        if self.notify(trigger, Hook::SetTimer(time.saturating_add(after), &timer)) {
            return;
        }
        let input = Input::Timer(F::Timer::hold(timer));
        let event = Event { to: self.first + index as u32, from: u32::from(meta.incarnation), cause, input };
        self.calendar.push(time.saturating_add(after), event);
    }

    fn progress(&mut self, trigger: &Trigger<CauseOf<P, F>>, target: u16, current: u64, goal: u64) {
        let &Trigger { time, index, cause } = trigger;
        let content = self.targets.hash(target) ^ current.rotate_left(17) ^ goal.rotate_left(43);
        self.tally.digest.add(Entry::Progress, time, self.place(index), content);
        let met = current >= goal;
        let before = self.targets.report(target, index, met);
        let meta = &mut self.cells[index].meta;
        meta.unmet += u16::from(!met && before != TargetState::Unmet);
        meta.unmet -= u16::from(met && before == TargetState::Unmet);
        self.recount(time, index);
        let targets = &self.targets;
        self.recorder.write(time, self.first + index as u32, Kind::Progress, cause, |event| {
            event.name = targets.name(target);
            (event.value, event.goal) = (current, goal);
        });
    }

    fn done(&mut self, trigger: &Trigger<CauseOf<P, F>>) {
        let &Trigger { time, index, cause } = trigger;
        if self.cells[index].meta.is(DONE) {
            return;
        }
        self.cells[index].meta.set(DONE, true);
        self.tally.digest.add(Entry::Done, time, self.place(index), 0);
        self.recorder.write(time, self.first + index as u32, Kind::Done, cause, |_| {});
        self.recount(time, index);
    }

    /// Recomputes whether a peer is finished: up, done, and meeting all its targets.
    #[inline]
    pub(crate) fn recount(&mut self, time: u64, index: usize) {
        let meta = &mut self.cells[index].meta;
        let finished = meta.flags & (UP | DONE) == UP | DONE && meta.unmet == 0;
        if finished == meta.is(FINISHED) {
            return;
        }
        meta.set(FINISHED, finished);
        if finished {
            self.tally.done += 1;
            self.tally.done_at = time;
        } else {
            self.tally.done -= 1;
        }
    }

    #[inline]
    fn record_send(
        &mut self,
        trigger: &Trigger<CauseOf<P, F>>,
        to: PeerId,
        measure: Measure,
        message: &P::Message,
    ) -> CauseOf<P, F> {
        let from = self.first + trigger.index as u32;
        let (place, (known, text)) = (self.place(trigger.index), &mut self.last_sent);
        let sent = self.recorder.write(trigger.time, from, Kind::Sent, trigger.cause, |event| {
            describe(event, to, message);
            event.bytes = u64::from(measure.bytes);
            if *known != Some((place, measure)) {
                (*known, *text) = (Some((place, measure)), text_of(message));
            }
            event.text.clone_from(text);
        });
        self.probe_message(message);
        sent
    }

    #[inline]
    pub(super) fn record_delivery(
        &mut self,
        trigger: Trigger<CauseOf<P, F>>,
        from: u32,
        message: &P::Message,
    ) -> Trigger<CauseOf<P, F>> {
        let Trigger { time, index, cause } = trigger;
        let cause = self.recorder.write(time, self.first + index as u32, Kind::Delivered, cause, |event| {
            describe(event, PeerId(u64::from(from)), message);
            event.bytes = u64::from(message.measure().bytes);
        });
        self.probe_message(message);
        Trigger { time, index, cause }
    }

    /// Records the loss of a message at peer `at`, which is its sender or its receiver.
    pub(super) fn record_loss(
        &mut self,
        time: u64,
        at: u32,
        other: PeerId,
        cause: CauseOf<P, F>,
        message: &P::Message,
        loss: Loss,
    ) {
        self.recorder.write(time, at, Kind::Dropped, cause, |event| {
            describe(event, other, message);
            event.bytes = u64::from(message.measure().bytes);
            event.text = loss.text().into();
        });
        self.probe_message(message);
    }

    #[inline]
    pub(super) fn record_timer(&mut self, trigger: Trigger<CauseOf<P, F>>, timer: &P::Timer) -> Trigger<CauseOf<P, F>> {
        let Trigger { time, index, cause } = trigger;
        let cause = self.recorder.write(time, self.first + index as u32, Kind::Timer, cause, |event| {
            event.text = text_of(timer);
            event.name = Cow::Owned(name_of(&event.text));
        });
        Trigger { time, index, cause }
    }
}

/// Sets the fields that all message events share.
fn describe<M: Wire>(event: &mut rumormill_core::trace::Event, other: PeerId, message: &M) {
    event.other = Some(other);
    event.name = Cow::Borrowed(message.kind());
    if !message.community().is_empty() {
        event.community = Cow::Borrowed(message.community());
    }
}
