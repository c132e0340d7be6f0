//! The configuration that all members share, and injected bugs.

use std::time::Duration;

/// Number of heartbeats per minimum election timeout, chosen so that losing one or two does not trigger an election.
const HEARTBEATS_PER_TIMEOUT: u32 = 4;

/// The configuration that all members share.
#[derive(Clone, Debug)]
pub struct Config {
    /// Minimum election timeout; each timeout is random, between this value and twice this value. A follower also
    /// refuses to vote for this long after it has heard from its leader.
    pub timeout: Duration,
    /// Maximum heartbeat interval. Random jitter shortens each interval by up to 25 %.
    pub heartbeat_interval: Duration,
    /// Maximum number of non-empty AppendEntries in flight to one follower. Later proposals are batched.
    pub window: usize,
    /// Maximum size in bytes of the entries in one message, and of a single command. A message, including the framing
    /// of the layer above, must stay below that layer's [`rumormill_core::Wire::MAX_BYTES`].
    pub batch_bytes: usize,
    /// Maximum number of uncommitted entries. At this limit the leader refuses further commands.
    pub uncommitted_max: u64,
    /// The bug to inject, if any. Tests and lessons use it to show that the checkers find it.
    #[doc(hidden)]
    pub flaw: Option<InjectedBug>,
}

/// A bug seen in real Raft implementations, injected to show that the checkers find it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum InjectedBug {
    /// The vote is not persisted, so a member that restarts can vote twice in one term.
    ForgetsVotes,
    /// Entries of earlier terms are committed by counting replicas (figure 8 of the Raft paper).
    CountsOldTerms,
    /// A peer that lost its disk rejoins as the same member, although it has forgotten its votes and log entries.
    ReusesIncarnations,
    /// A voter compares the lengths of logs and ignores their last terms (section 3.6.1).
    ComparesLogLengths,
    /// A candidate counts votes from its earlier terms.
    CountsStaleVotes,
    /// A follower advances its commit index past the last entry known to match the leader's log.
    CommitsUncheckedEntries,
    /// A follower truncates its log after the entries of every AppendEntries, even a delayed one.
    AlwaysTruncates,
    /// Entries are acknowledged before they are durable.
    AcknowledgesEarly,
    /// A membership change starts before the previous one is committed (figure 4.2 of Ongaro's dissertation).
    OverlapsChanges,
}

impl InjectedBug {
    /// All injectable bugs, with the names by which experiments select them.
    pub const ALL: [(Self, &str); 9] = [
        (Self::ForgetsVotes, "forgets-votes"),
        (Self::CountsOldTerms, "counts-old-terms"),
        (Self::ReusesIncarnations, "reuses-incarnations"),
        (Self::ComparesLogLengths, "compares-log-lengths"),
        (Self::CountsStaleVotes, "counts-stale-votes"),
        (Self::CommitsUncheckedEntries, "commits-unchecked-entries"),
        (Self::AlwaysTruncates, "always-truncates"),
        (Self::AcknowledgesEarly, "acknowledges-early"),
        (Self::OverlapsChanges, "overlaps-changes"),
    ];
}

impl Config {
    pub(crate) fn has(&self, bug: InjectedBug) -> bool {
        self.flaw == Some(bug)
    }

    /// Returns the defaults for this minimum election timeout, which should be at least three round trips.
    #[must_use]
    pub fn new(timeout: Duration) -> Self {
        Self {
            timeout,
            heartbeat_interval: timeout / HEARTBEATS_PER_TIMEOUT,
            window: 8,
            batch_bytes: 32 * 1024,
            uncommitted_max: 10_000,
            flaw: None,
        }
    }
}

impl Default for Config {
    /// Uses a minimum election timeout of 300 ms.
    fn default() -> Self {
        Self::new(Duration::from_millis(300))
    }
}
