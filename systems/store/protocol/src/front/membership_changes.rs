//! Scheduled membership changes during a synthetic load: an operator's commands, issued at set times.

use std::time::Duration;

use rumormill_core::{Context, PeerId};
use serde::Serialize;

use super::{FrontEnd, Timer, index};
use crate::{AdminCommand, Application, Message, Refusal, Status, Store, numbers};

/// Interval between repeated requests.
const PAUSE: Duration = Duration::from_millis(200);

/// A membership change, which the first front end requests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Change {
    /// When to request the change, measured from the first front end's boot.
    pub at: Duration,
    /// The type of change.
    pub verb: Verb,
    /// The affected peer's number.
    pub peerid: u32,
}

/// The type of a membership change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum Verb {
    /// See [`AdminCommand::Add`].
    Add,
    /// See [`AdminCommand::Remove`].
    Remove,
    /// See [`AdminCommand::Evict`].
    Evict,
}

impl Change {
    /// Parses a list such as `add 6 at 2s, remove 2 at 4500ms`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Vec<Self>> {
        text.split(',').map(str::trim).filter(|part| !part.is_empty()).map(Self::parse_one).collect()
    }

    fn parse_one(text: &str) -> Option<Self> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let [verb, peerid, "at", at] = words.as_slice() else { return None };
        let verb = match *verb {
            "add" => Verb::Add,
            "remove" => Verb::Remove,
            "evict" => Verb::Evict,
            _ => return None,
        };
        let at = match (at.strip_suffix("ms"), at.strip_suffix('s')) {
            (Some(count), _) => Duration::from_millis(count.parse().ok()?),
            (None, Some(count)) => Duration::from_secs(count.parse().ok()?),
            (None, None) => return None,
        };
        Some(Self { at, verb, peerid: peerid.parse().ok()? })
    }

    fn command<A: Application>(self, cx: &Context<'_, Store<A>>, all: &[PeerId]) -> AdminCommand {
        let peer = (self.peerid as usize).checked_sub(1).and_then(|index| all.get(index)).copied().unwrap_or(cx.me);
        match self.verb {
            Verb::Add => AdminCommand::Add(peer),
            Verb::Remove => AdminCommand::Remove(peer),
            Verb::Evict => AdminCommand::Evict(peer),
        }
    }
}

/// The progress of the scheduled changes.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Changes {
    /// Number of completed changes.
    done: usize,
    /// The replica to ask next, or `None` before the first request.
    to: Option<PeerId>,
}

impl<A: Application> FrontEnd<A> {
    /// Starts the schedule if this is the first front end.
    pub(super) fn start_changes(&mut self, cx: &mut Context<'_, Store<A>>) {
        if index(cx.config, self.seat) == 0 {
            self.await_change(cx, cx.now.as_nanos());
        }
    }

    /// Sets a timer for the next change. The schedule's times are relative to `start`.
    fn await_change(&self, cx: &mut Context<'_, Store<A>>, start: u64) {
        let changes = cx.config.load.as_ref().map_or(&[][..], |load| &load.changes);
        if let Some(change) = changes.get(self.changes.done) {
            let due = start + rumormill_core::time::nanos(change.at);
            let after = Duration::from_nanos(due.saturating_sub(cx.now.as_nanos()));
            cx.set_timer(after.max(Duration::from_nanos(1)), crate::Timer::FrontEnd(Timer::Change { start }));
        }
    }

    /// Requests the next change, and repeats the request until it is complete.
    pub(super) fn request_change(&mut self, cx: &mut Context<'_, Store<A>>, start: u64) {
        let Some((all, command)) = self.next_change(cx).filter(|_| self.is_due(cx, start)) else { return };
        let to = self.changes.to.or_else(|| self.routes.first()).or(all.first().copied());
        if let Some(to) = to {
            cx.send(to, Message::Manage { ticket: start, errand: command });
        }
        // Try the next replica if this one does not respond.
        self.changes.to = to.and_then(|to| self.routes.after(to));
        cx.set_timer(PAUSE, crate::Timer::FrontEnd(Timer::Change { start }));
    }

    fn is_due(&self, cx: &Context<'_, Store<A>>, start: u64) -> bool {
        let change = cx.config.load.as_ref().and_then(|load| load.changes.get(self.changes.done));
        change.is_some_and(|change| cx.now.as_nanos() >= start + rumormill_core::time::nanos(change.at))
    }

    fn next_change(&self, cx: &Context<'_, Store<A>>) -> Option<(Vec<PeerId>, AdminCommand)> {
        let change = *cx.config.load.as_ref()?.changes.get(self.changes.done)?;
        let all = numbers(cx, self.seat, u32::MAX);
        let command = change.command(cx, &all);
        Some((all, command))
    }

    /// Handles an admin response. Returns whether it belongs to a scheduled change.
    pub(crate) fn on_admin_response(
        &mut self,
        cx: &mut Context<'_, Store<A>>,
        (from, start): (PeerId, u64),
        result: Result<(), Refusal>,
        status: &Status,
    ) -> bool {
        let Some((_, command)) = self.next_change(cx) else { return false };
        let is_done = match command {
            AdminCommand::Add(peer) => status.members.contains(&peer),
            AdminCommand::Remove(peer) | AdminCommand::Evict(peer) => !status.members.contains(&peer),
            AdminCommand::Status | AdminCommand::Switch(_) | AdminCommand::Gossip => false,
        };
        match result {
            Ok(()) if is_done => {
                self.changes.done += 1;
                self.await_change(cx, start);
            }
            Err(Refusal::NotPrimary(Some(primary))) => self.changes.to = Some(primary),
            // The change has started or may start later, so ask the same replica again.
            _ => self.changes.to = Some(from),
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_schedule_of_changes_is_parsed() {
        let change = |at, verb, peerid| Change { at: Duration::from_millis(at), verb, peerid };
        let read = Change::parse("add 6 at 2s, remove 2 at 4500ms,evict 1 at 7s");
        assert_eq!(
            read.unwrap(),
            [change(2000, Verb::Add, 6), change(4500, Verb::Remove, 2), change(7000, Verb::Evict, 1)]
        );
        assert_eq!(Change::parse(" "), Some(Vec::new()));
        for wrong in ["add 6", "add x at 2s", "add 6 at 2", "drop 6 at 2s", "add 6 at 2s 3"] {
            assert_eq!(Change::parse(wrong), None, "{wrong}");
        }
    }
}
