//! The front end: makes calls for clients, keeps their labels, and retries.
//!
//! A session has one chain of calls in flight at a time ([`Calls`](super::Calls)). Calls that the client submits
//! meanwhile wait, so each call is ordered after the earlier ones, whichever replica answers it. A chain goes to one
//! replica and, after a timeout or refusal, to the next one with the same call ids. All chains that one activation
//! sends to a replica travel in one message.

mod calls;
mod chain;
mod history;
pub(super) mod membership_changes;
mod outbox;
mod route;
mod session;
mod synthetic_load;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use rumormill_core::{Context, Instant, PeerId, Seat};
use serde::Serialize;

use self::outbox::Outbox;
use self::route::Routes;
use self::session::{Origin, ReplyEffect, Sessions};
use self::synthetic_load::Clients;
use super::retired_incarnations::RetiredIncarnations;
use super::{Application, Config, Indication, Message, Replicas, Replies, Request, Role, Status, Store};

pub use history::{End, Entry};

/// Maximum number of pending calls at a front end. Further ones fail with [`Failure::Full`](super::Failure).
const MAX_CALLS: usize = 1 << 16;

/// A front end, which sends clients' calls to replicas and tracks their sessions.
#[derive(Clone, Debug, Serialize)]
#[serde(bound = "")]
pub struct FrontEnd<A: Application> {
    seat: Seat,
    routes: Routes,
    /// Retired incarnations whose vector-clock entries can be dropped from labels.
    ended: RetiredIncarnations,
    sessions: Sessions<A>,
    /// When to check each session's in-flight calls for a timeout or retry, as (time, session index).
    deadlines: BTreeSet<(Instant, u32)>,
    /// The deadline of the current retry timer. `alarms` holds that timer's sequence number.
    alarm: Option<Instant>,
    alarms: u32,
    /// The greatest HLC time seen.
    #[serde(rename = "heard")]
    latest_time: u64,
    /// Number of pending calls.
    waiting: usize,
    /// The numbers of completed updates and of completed queries.
    answered: [u64; 2],
    /// Scheduled membership changes, in experiments.
    changes: membership_changes::Changes,
    /// Synthetic clients and the call history, in experiments.
    clients: Option<Box<Clients<A>>>,
}

/// A front end's timer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub enum Timer {
    /// Check for overdue calls. Carries a sequence number, so that superseded timers are ignored.
    Retry(u32),
    /// Issue a synthetic client's next call. Ignored if the client has made a call since the timer was set.
    Think {
        /// Number of the client.
        client: u32,
        /// The client's call count when the timer was set.
        asked: u32,
    },
    /// Request the next membership change.
    Change {
        /// The time at which the schedule started, in nanoseconds on the front end's clock.
        start: u64,
    },
    /// Resend a synthetic client's migration that has not been acknowledged.
    Roam {
        /// Number of the client.
        client: u32,
        /// Sequence number of the migration.
        moves: u32,
    },
}

impl<A: Application> FrontEnd<A> {
    pub(super) fn new(config: &Config, seat: Seat) -> Self {
        Self {
            seat,
            routes: Routes::new(index(config, seat) as usize),
            ended: RetiredIncarnations::default(),
            sessions: Sessions::new(),
            deadlines: BTreeSet::new(),
            alarm: None,
            alarms: 0,
            latest_time: 0,
            waiting: 0,
            answered: [0; 2],
            changes: membership_changes::Changes::default(),
            clients: None,
        }
    }

    /// Returns the calls made at this front end, for the checkers. They are recorded only under a synthetic load.
    #[must_use]
    pub fn history(&self) -> &[Entry<A>] {
        self.clients.as_ref().map_or(&[], |clients| clients.history.entries())
    }

    pub(super) fn on_start(&mut self, cx: &mut Context<'_, Store<A>>) {
        let members = super::numbers(cx, self.seat, cx.config.replicas);
        self.routes.learn(Replicas { version: 0, members });
        let front_ends = cx.config.replicas as usize..(cx.config.replicas + cx.config.front_ends) as usize;
        let all = super::numbers(cx, self.seat, u32::MAX).into_iter().enumerate();
        self.routes
            .set_candidates(all.filter(|(index, _)| !front_ends.contains(index)).map(|(_, peer)| peer).collect());
        if cx.config.load.is_some() {
            self.start_clients(cx);
            self.start_changes(cx);
        } else {
            cx.done();
        }
    }

    pub(super) fn on_replies(&mut self, cx: &mut Context<'_, Store<A>>, from: PeerId, replies: Replies<A>) {
        self.latest_time = self.latest_time.max(replies.time);
        if let Some(replicas) = replies.replicas {
            self.routes.learn(replicas);
        }
        for retired in replies.retired {
            self.ended.learn(retired);
        }
        let count = replies.replies.len();
        let (mut out, mut touched) = (Outbox::expecting(0, count), Vec::with_capacity(count));
        for reply in replies.replies {
            let Some((index, session)) = self.sessions.known_as(reply.id.session) else { continue };
            let label = replies.labels.get(reply.label as usize);
            match session.handle_reply(from, reply, label) {
                ReplyEffect::Progress if touched.last() != Some(&index) => touched.push(index),
                ReplyEffect::Progress | ReplyEffect::Nothing => {}
                ReplyEffect::Violation(why) => cx.indicate(Indication::Misbehaved { peer: from, why }),
            }
        }
        for index in touched {
            self.advance_session(cx, &mut out, index);
        }
        self.send_all(cx, out);
    }

    pub(super) fn on_timer(&mut self, cx: &mut Context<'_, Store<A>>, timer: Timer) {
        let mut out = Outbox::new();
        match timer {
            Timer::Retry(number) if number == self.alarms => self.retry(cx, &mut out),
            Timer::Retry(_) => {}
            Timer::Think { client, asked } => self.make_client_call(cx, &mut out, client, asked),
            Timer::Roam { client, moves } => self.resend_migration(cx, client, moves),
            Timer::Change { start } => self.request_change(cx, start),
        }
        self.send_all(cx, out);
    }

    pub(super) fn on_request(&mut self, cx: &mut Context<'_, Store<A>>, request: Request<A>) {
        let mut out = Outbox::new();
        match request {
            Request::Calls(client_calls) => {
                out = Outbox::expecting(client_calls.len(), 0);
                let mut touched = Vec::with_capacity(client_calls.len());
                for client_call in client_calls {
                    let origin = Origin::Above(client_call.ticket);
                    let index = self.submit(cx, &mut out, client_call, origin);
                    touched.extend(index.filter(|index| touched.last() != Some(index)));
                }
                for index in touched {
                    self.advance_session(cx, &mut out, index);
                }
            }
            Request::Close(handle) => {
                if let Some(index) = self.sessions.index(handle) {
                    self.end_session(cx, &mut out, index);
                }
            }
            Request::Status => cx.indicate(Indication::Status(Box::new(self.status()))),
            Request::Manage { ticket, replica, errand: command } => {
                cx.send(replica, Message::Manage { ticket, errand: command })
            }
            // These requests are for replicas.
            Request::Switch(_) | Request::Gossip | Request::Change(_) => {}
        }
        self.send_all(cx, out);
    }

    /// Handles a link going down.
    pub(super) fn on_lost(&mut self, cx: &mut Context<'_, Store<A>>, peer: PeerId) {
        let mut out = Outbox::new();
        self.fail_over(cx, &mut out, peer);
        self.send_all(cx, out);
    }

    /// Closes a session once its calls have completed.
    fn end_session(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>, index: u32) {
        if let Some(session) = self.sessions.at(index) {
            session.closing = true;
            self.advance_session(cx, out, index);
        }
    }

    /// Processes the chains whose deadlines have passed.
    fn retry(&mut self, cx: &mut Context<'_, Store<A>>, out: &mut Outbox<A>) {
        // Treat the timer's deadline as reached even if the clock was set back.
        let now = self.alarm.take().map_or(cx.now, |alarm| alarm.max(cx.now));
        let due: Vec<(Instant, u32)> = self.deadlines.range(..=(now, u32::MAX)).copied().collect();
        for (at, index) in due {
            self.deadlines.remove(&(at, index));
            // The session slot may have been reused by another session.
            if let Some(session) = self.sessions.at(index).filter(|session| session.check_at == Some(at)) {
                session.check_at = None;
                self.on_deadline(cx, out, index, now);
            }
        }
    }

    /// Finishes handling an event: flushes the outbox and sets the retry timer.
    fn send_all(&mut self, cx: &mut Context<'_, Store<A>>, out: Outbox<A>) {
        out.send(cx, &mut self.sessions, self.routes.version());
        if let Some(&(first, _)) = self.deadlines.first()
            && self.alarm.is_none_or(|alarm| first < alarm)
        {
            self.alarms = self.alarms.wrapping_add(1);
            self.alarm = Some(first);
            cx.set_timer(first - cx.now, super::Timer::FrontEnd(Timer::Retry(self.alarms)));
        }
    }

    fn status(&self) -> Status {
        Status {
            role: Role::FrontEnd,
            calls: self.sessions.len() as u64,
            waiting: self.waiting as u64,
            executed: self.answered[0],
            queries: self.answered[1],
            members: self.routes.members().to_vec(),
            primary: self.routes.primary(),
            ..Status::default()
        }
    }
}

/// Returns this front end's 0-based index among the front ends.
fn index(config: &Config, seat: Seat) -> u32 {
    seat.peerid.saturating_sub(config.replicas + 1)
}
