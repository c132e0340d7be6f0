//! Publishes a peer's role, term and log for display in the lab's UI.

use rumormill_core::Context;

use super::{ClientEntry, ReplicatedLog};
use crate::{Raft, Role};

const REQUESTS: [(&str, &str); 4] = [
    ("campaign", "Start an election now"),
    ("transfer to 2", "At the leader: transfer leadership to a peer"),
    ("remove 3", "At the leader: remove a member"),
    ("read", "At the leader: read the number of entries, by ReadIndex"),
];

/// The values shown in the UI, captured before a handler runs in order to detect what it changes.
pub(super) struct Shown {
    role: (Role, u64),
    /// (last index, last term, commit index). By Log Matching, the first two identify the log.
    log: (u64, Option<u64>, u64),
}

impl Shown {
    pub fn of(raft: &Raft<ClientEntry>) -> Self {
        let last = raft.last_index();
        Self { role: (raft.role(), raft.term()), log: (last, raft.term_at(last), raft.commit()) }
    }

    /// Publishes the values that have changed since `self` was captured.
    pub fn update(self, raft: &Raft<ClientEntry>, cx: &mut Context<'_, ReplicatedLog>) {
        let now = Self::of(raft);
        if now.role != self.role {
            show_role(raft, cx);
        }
        if now.log != self.log {
            show_log(raft, cx);
        }
    }
}

pub(super) fn show_all(raft: &Raft<ClientEntry>, cx: &mut Context<'_, ReplicatedLog>) {
    show_role(raft, cx);
    show_log(raft, cx);
    cx.show_requests(&REQUESTS);
}

fn show_role(raft: &Raft<ClientEntry>, cx: &mut Context<'_, ReplicatedLog>) {
    cx.show_role(raft.role().name(), format_args!("term {}", raft.term()));
}

fn show_log(raft: &Raft<ClientEntry>, cx: &mut Context<'_, ReplicatedLog>) {
    let indices = raft.compacted().index + 1..=raft.last_index();
    cx.show_log("Log, by term", indices, raft.commit(), |index| raft.term_at(index).unwrap_or(0));
}
