//! ReadIndex (section 6.4). The leader confirms its leadership, without relying on clocks, when a quorum acknowledges a
//! heartbeat round that began after the request.

use rumormill_core::Context;

use super::message::Command;
use super::request::Indication;
use super::{Raft, State};

/// The maximum number of pending ReadIndex requests. Further ones get [`Indication::Unconfirmed`] at once.
pub const READ_INDEX_MAX: usize = 1 << 16;

impl<C: Command> Raft<C> {
    /// Handles a ReadIndex request: responds once a quorum has confirmed that this peer is still the leader.
    pub(super) fn read_index(&mut self, cx: &mut Context<'_, Self>, id: u64) {
        let leader = self.leader.map(|leader| leader.peer);
        let State::Leader(lead) = &mut self.state else {
            return cx.indicate(Indication::Unconfirmed { id, leader });
        };
        if lead.pending_reads.len() == READ_INDEX_MAX {
            return cx.indicate(Indication::Unconfirmed { id, leader });
        }
        // Requests that arrive while a heartbeat round is in flight are batched into the next round.
        let is_quiet = lead.pending_reads.is_empty();
        lead.pending_reads.push_back((id, lead.round() + 1));
        if is_quiet {
            self.begin_round(cx);
            self.advance(cx);
        }
    }

    /// Completes the ReadIndex requests that waited for a quorum to acknowledge this heartbeat round.
    pub(super) fn complete_reads(&mut self, cx: &mut Context<'_, Self>, round: u64) {
        let State::Leader(lead) = &mut self.state else { return };
        // Until its no-op is committed, a leader's commit index may be behind that of its predecessor (section 6.4).
        if self.commit < lead.first {
            return;
        }
        while let Some((id, _)) = lead.pending_reads.pop_front_if(|(_, asked)| *asked <= round) {
            cx.indicate(Indication::Confirmed { id, index: self.commit });
        }
        if lead.pending_reads.front().is_some_and(|(_, asked)| *asked > lead.round()) {
            self.begin_round(cx);
        }
    }
}
