//! AppendEntries, follower side (section 3.5): checks, stores and commits the leader's entries.

use rumormill_core::{Context, PeerId};

use super::message::{Body, Command, Entry, Member, Payload, is_valid_configuration};
use super::request::Indication;
use super::{InjectedBug, Raft, Role};

/// An AppendEntries request: the fields of [`Body::AppendEntries`].
pub(super) struct AppendEntries<C> {
    pub round: u64,
    pub prev_index: u64,
    pub prev_term: u64,
    pub commit: u64,
    pub entries: Vec<Entry<C>>,
}

impl<C: Command> AppendEntries<C> {
    /// Returns a description of the protocol violation if no correct leader of `term` could have sent this request.
    fn protocol_violation(&self, term: u64) -> Option<&'static str> {
        let mut before = self.prev_term;
        for entry in &self.entries {
            if entry.term < before || entry.term > term {
                return Some("entries whose terms decrease or exceed the leader's");
            }
            before = entry.term;
            if let Payload::Members(members) = &entry.payload
                && !is_valid_configuration(members)
            {
                return Some("a configuration that is empty, too large or unsorted");
            }
        }
        let fits = self.prev_index.checked_add(self.entries.len() as u64).is_some();
        (!fits).then_some("entries beyond the maximum log index")
    }

    /// Returns the index of the request's last entry.
    fn end(&self) -> u64 {
        self.prev_index + self.entries.len() as u64
    }
}

impl<C: Command> Raft<C> {
    pub(super) fn on_append_entries(
        &mut self,
        cx: &mut Context<'_, Self>,
        leader: Member,
        term: u64,
        append: AppendEntries<C>,
    ) {
        let AppendEntries { round, prev_index, .. } = append;
        if term < self.vote.term {
            // The sender is a stale leader. Any response carries the current term, which makes it step down.
            return self.send(cx, leader.peer, Body::AppendRejected { round, prev_index, hint_index: 0, hint_term: 0 });
        }
        let is_second = self.role() == Role::Leader || self.leader.is_some_and(|known| known != leader);
        if let Some(why) =
            is_second.then_some("a second leader in one term").or_else(|| append.protocol_violation(term))
        {
            return cx.indicate(Indication::Misbehaved { peer: leader.peer, why });
        }
        self.follow(cx, Some(leader));
        self.heard_at = cx.now;
        // A learner does not reset its timeout, because the leader may be addressing the peer's old incarnation. When
        // the timeout expires, the learner sends a join request.
        if self.role() != Role::Learner {
            self.deadline = cx.now + self.election_timeout;
        }
        let compacted = self.log.snapshot_metadata().index;
        // The consistency check that maintains Log Matching. Compacted entries are committed, so they match.
        if append.prev_index >= compacted && self.log.term_at(prev_index) != Some(append.prev_term) {
            return self.reject_entries(cx, leader.peer, round, prev_index, append.prev_term);
        }
        let (commit, end) = (append.commit, append.end().max(compacted));
        if self.store_entries(cx, append) {
            debug_assert!(end <= self.log.last_index(), "a follower acknowledges only entries that it has");
            // Entries beyond `end` may differ from the leader's, so they must not be committed.
            self.commit_to(
                cx,
                if cx.config.has(InjectedBug::CommitsUncheckedEntries) { commit } else { commit.min(end) },
            );
            self.send(cx, leader.peer, Body::AppendAccepted { round, index: end });
            self.follow(cx, Some(leader));
        } else {
            cx.indicate(Indication::Misbehaved {
                peer: leader.peer,
                why: "an entry that conflicts with a committed one",
            });
        }
    }

    /// Rejects an AppendEntries that fails the consistency check, with a hint of where the logs may match. Finding the
    /// match takes one round trip per conflicting term.
    fn reject_entries(&self, cx: &mut Context<'_, Self>, leader: PeerId, round: u64, prev_index: u64, prev_term: u64) {
        let before = self.log.last_up_to(prev_index.saturating_sub(1), prev_term);
        // Committed entries always match, so the hint need not go below the commit index.
        let hint_index = before.max(self.commit);
        let hint_term = self.log.term_at(hint_index).unwrap_or(0);
        self.send(cx, leader, Body::AppendRejected { round, prev_index, hint_index, hint_term });
    }

    /// Stores the leader's entries, truncating conflicting ones. Returns false if that would replace a committed entry.
    fn store_entries(&mut self, cx: &mut Context<'_, Self>, append: AppendEntries<C>) -> bool {
        let mut index = append.prev_index;
        for entry in append.entries {
            index += 1;
            match self.log.term_at(index) {
                Some(term) if term == entry.term => continue,
                Some(_) if index <= self.commit => return false,
                Some(_) => {
                    cx.note(format_args!("replaces entries {index} to {} with the leader's", self.log.last_index()));
                    self.log.truncate(cx, index);
                }
                None if index <= self.log.snapshot_metadata().index => continue,
                None => {}
            }
            debug_assert_eq!(index - 1, self.log.last_index(), "an entry is stored at the leader's index");
            self.log.append(cx, entry);
        }
        if cx.config.has(InjectedBug::AlwaysTruncates) {
            self.log.truncate(cx, index.max(self.commit) + 1);
        }
        true
    }

    /// Advances the commit index to `index` and reports each newly committed entry.
    pub(super) fn commit_to(&mut self, cx: &mut Context<'_, Self>, index: u64) {
        debug_assert!(self.commit <= self.log.last_index(), "committed entries are never truncated");
        debug_assert!(self.commit >= self.log.snapshot_metadata().index, "only committed entries are compacted");
        while self.commit < index {
            let at = self.commit + 1;
            let Some(entry) = self.log.entry(at) else { return };
            self.commit = at;
            match entry.payload.clone() {
                Payload::Nothing => {}
                Payload::Command(command) => cx.indicate(Indication::Committed { index: at, command }),
                Payload::Members(members) => {
                    let before = self.log.snapshot_metadata_at(at - 1).unwrap_or_default().members;
                    self.commit_membership(cx, at, members, &before);
                }
            }
        }
    }

    pub(super) fn commit_membership(
        &mut self,
        cx: &mut Context<'_, Self>,
        index: u64,
        members: Vec<Member>,
        before: &[Member],
    ) {
        let me = self.me(cx.me);
        let (was, is) = (before.contains(&me), members.contains(&me));
        if was && !is || is && self.id.removed {
            self.id.removed = !is;
            self.id.save(cx);
        }
        cx.indicate(Indication::Members { index, members });
        self.finish_change(cx);
        if was && !is && self.role() == Role::Leader {
            self.step_down(cx, "it is no longer a member");
        }
    }
}
