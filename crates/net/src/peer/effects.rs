//! Applies and traces an activation's effects: messages go to their links, and indications to the application.

use bytes::Bytes;
use rumormill_core::dynamic::Hosted;
use rumormill_core::trace::{BODY_BYTES_MAX, EventId, Kind, related_text};
use rumormill_core::{Instant, PeerId, Wire as _};
use tokio::sync::mpsc::error::TrySendError;

use super::activation::{Effect, Observed};
use super::driver::{AT_ONCE, Driver};
use crate::emitter::{brief, name_of};
use crate::injector::Decision;
use crate::link::{INBOX_FULL, Input, Outgoing, QUEUE_FULL, drop_message};
use crate::loopback::LocalMessage;
use crate::queue::{Queue, yield_to_tasks};

/// Maximum capacity that the encoding buffer retains between messages.
const KEPT_BYTES: usize = 64 << 10;

impl<P: Hosted + 'static> Driver<P> {
    /// Applies the deferred effects whose writes are now durable. Yields between batches so that link queues can drain.
    pub(super) async fn release(&mut self, durable: u64) {
        let now = self.clock.now();
        for count in 1.. {
            let Some((cause, effects)) = self.held.release(durable) else { return };
            self.apply_effects(now, cause, effects);
            if count % AT_ONCE == 0 {
                yield_to_tasks().await;
            }
        }
    }

    pub(super) fn apply_effects(
        &mut self,
        now: Instant,
        cause: Option<EventId>,
        effects: impl IntoIterator<Item = Effect<P>>,
    ) {
        for effect in effects {
            let emitter = &self.parts.emitter;
            match effect {
                Effect::Send { to, message } => match self.local_inbox(to) {
                    Some(inbox) => self.deliver_locally(now, cause, to, &inbox, message),
                    None => self.send(now, cause, to, &message),
                },
                Effect::Indicate(indication) => {
                    emitter.event(now, Kind::Indicated, |event| {
                        event.cause = cause;
                        event.text = brief(&indication);
                        event.name = name_of(&event.text);
                    });
                    if self.parts.channel.is_some() {
                        self.undelivered.push_back(indication);
                        self.deliver_indications();
                    }
                }
                Effect::Progress { target, current, goal } => {
                    if emitter.target(target, current, goal) {
                        emitter.event(now, Kind::Progress, |event| {
                            event.cause = cause;
                            event.name = target.into();
                            (event.value, event.goal) = (current, goal);
                        });
                    }
                }
                Effect::Done => {
                    if emitter.done() {
                        emitter.event(now, Kind::Done, |event| event.cause = cause);
                    }
                }
                Effect::Observed(observed) => self.observe(now, cause, observed),
            }
        }
    }

    /// Forwards pending indications to the application until its channel is full.
    pub(super) fn deliver_indications(&mut self) {
        let Some(channel) = &self.parts.channel else { return };
        while let Some(indication) = self.undelivered.pop_front() {
            match channel.indications.try_send(indication) {
                Ok(()) => {}
                Err(TrySendError::Full(indication)) => return self.undelivered.push_front(indication),
                // The application has dropped its receiver.
                Err(TrySendError::Closed(_)) => self.undelivered.clear(),
            }
        }
    }

    fn observe(&self, now: Instant, cause: Option<EventId>, observed: Observed) {
        let kind = match observed {
            Observed::Joined(_) => Kind::Joined,
            Observed::Entered(_) => Kind::Entered,
            Observed::Exited(_) => Kind::Exited,
            Observed::Note(..) => Kind::Note,
            Observed::Measured { .. } => Kind::Measured,
            Observed::Related { .. } => Kind::Related,
        };
        let emitter = &self.parts.emitter;
        emitter.event(now, kind, |event| {
            event.cause = cause;
            match observed {
                Observed::Joined(community) => {
                    event.community = community.into();
                    event.name = community.into();
                }
                Observed::Entered(state) | Observed::Exited(state) => event.name = state.into(),
                Observed::Measured { name, value } => (event.name, event.value) = (name.into(), value),
                Observed::Related { name, peers } => {
                    (event.name, event.value) = (name.into(), peers.len() as u64);
                    event.text = related_text(peers.iter().filter_map(|&peer| emitter.number(peer)));
                }
                Observed::Note(name, value, text) => (event.name, event.value, event.text) = (name.into(), value, text),
            }
        });
    }

    /// Returns the in-memory inbox of `peer`, if it is a member and another node on this thread.
    fn local_inbox(&self, peer: PeerId) -> Option<Queue<LocalMessage<P>>> {
        self.parts.port.to(peer).filter(|_| self.parts.world.members.number(peer).is_some())
    }

    /// Delivers a message in memory to another node on this thread.
    fn deliver_locally(
        &self,
        now: Instant,
        cause: Option<EventId>,
        to: PeerId,
        inbox: &Queue<LocalMessage<P>>,
        message: P::Message,
    ) {
        let cause = self.sent(now, cause, to, &message, &[]);
        if let Err(LocalMessage { message, .. }) = inbox.try_put(LocalMessage { from: self.parts.me, cause, message }) {
            let (frame, name) = (Bytes::new(), message.kind());
            let outgoing = Outgoing { to, frame, may_be_lost: false, sent: cause, name, bytes: 0, at: now };
            drop_message(&self.parts.emitter, self.clock, &outgoing, INBOX_FULL);
        }
    }

    fn send(&mut self, now: Instant, cause: Option<EventId>, to: PeerId, message: &P::Message) {
        let (mut body, mut mentions) = (std::mem::take(&mut self.body), std::mem::take(&mut self.mentions));
        message.encode(&mut body);
        message.mentions(&mut |peer| mentions.push(peer));
        self.dispatch(now, cause, to, message, (&body, &mentions));
        body.clear();
        body.shrink_to(KEPT_BYTES);
        mentions.clear();
        (self.body, self.mentions) = (body, mentions);
    }

    /// Passes a message through the fault injector, and to its link after any injected delay.
    fn dispatch(
        &mut self,
        now: Instant,
        cause: Option<EventId>,
        to: PeerId,
        message: &P::Message,
        (body, mentions): (&[u8], &[PeerId]),
    ) {
        let parts = &self.parts;
        let sent = self.sent(now, cause, to, message, body);
        let outgoing = |frame| Outgoing {
            to,
            frame,
            may_be_lost: message.may_be_lost(),
            sent,
            name: message.kind(),
            bytes: body.len(),
            at: now,
        };
        let drop_for = |why| drop_message(&parts.emitter, self.clock, &outgoing(Bytes::new()), why);
        if body.len() > P::max_message_bytes(&parts.world.config) {
            return drop_for("message too large");
        }
        if to == parts.me {
            let input = Input::Message { from: to, cause: sent, body: Bytes::copy_from_slice(body) };
            return parts.inbox.try_put(input).unwrap_or_else(|_| drop_for(INBOX_FULL));
        }
        let Some(injector) = &parts.world.injector else {
            return parts.links.send(outgoing(parts.links.frame(to, sent, mentions, body)));
        };
        let Some(receiver) = parts.world.members.number(to) else {
            return drop_for("unknown receiver; outside the simulator, ids are not peer numbers, so use cx.peer_id");
        };
        let decision = injector.borrow_mut().decide(parts.peerid, receiver, body.len(), now);
        let delivery = match decision {
            Decision::Delivered(delivery) => delivery,
            Decision::Lost(why) => return drop_for(why),
        };
        let frame = parts.links.frame(to, sent, mentions, body);
        if let Some(delay) = delivery.duplicate {
            self.delay_until(now + delay, outgoing(frame.clone()));
        }
        let mut departure = now + delivery.delay;
        if !delivery.overtaken && !message.may_be_lost() {
            let last = self.last_departure.entry(to).or_default();
            departure = departure.max(*last);
            *last = departure;
        }
        let outgoing = outgoing(frame);
        if departure <= now { self.parts.links.send(outgoing) } else { self.delay_until(departure, outgoing) }
    }

    fn sent(
        &self,
        now: Instant,
        cause: Option<EventId>,
        to: PeerId,
        message: &P::Message,
        body: &[u8],
    ) -> Option<EventId> {
        let emitter = &self.parts.emitter;
        emitter.count(|counts| {
            counts.sent += 1;
            counts.bytes += body.len() as u64;
        });
        emitter.event(now, Kind::Sent, |event| {
            event.other = emitter.number(to);
            event.cause = cause;
            if !message.community().is_empty() {
                event.community = message.community().into();
            }
            event.name = message.kind().into();
            event.bytes = body.len() as u64;
            event.text = brief(message);
            event.body = body[..body.len().min(BODY_BYTES_MAX)].to_vec();
        })
    }

    fn delay_until(&mut self, until: Instant, message: Outgoing) {
        if let Some(message) = self.delayed.push(until, message) {
            drop_message(&self.parts.emitter, self.clock, &message, QUEUE_FULL);
        }
    }

    /// Sends the messages whose injected delay has elapsed.
    pub(super) fn depart(&mut self) {
        let now = self.clock.now();
        while let Some(message) = self.delayed.due(now) {
            self.parts.links.send(message);
        }
    }
}
