//! The bounds of every queue in a run, and the behaviour at each bound.

/// The maximum number of messages queued for one paused or slow peer. Further messages are dropped. Timers are always
/// queued, because there are no more of them than the peer has set.
pub const WAITING_PER_PEER: usize = 1 << 16;

/// The maximum number of effects that one peer holds until its earlier writes are durable. A peer that exceeds it
/// crashes, like a process that runs out of memory.
pub const HELD_PER_PEER: usize = 1 << 16;

/// How much longer than the disk's latency a [`write_behind`](rumormill_core::Context::write_behind) takes to become
/// durable, unless a later awaited write flushes it first.
pub const WRITE_BEHIND_LAG: std::time::Duration = std::time::Duration::from_millis(20);

/// The maximum number of clients in one [`Clients`](rumormill_core::plan::Clients). More is a settings error.
pub const CLIENTS: u32 = 1_000;

/// The maximum number of bytes queued for one link with limited bandwidth. A message behind more bytes is dropped.
pub const QUEUED_BYTES_PER_LINK: u64 = 1 << 20;

/// The maximum total number of neighbors over all peers, which take one gigabyte. More is a settings error.
pub const NEIGHBORS_TOTAL: u64 = 1 << 27;

/// The maximum number of peers in a full topology, where each activation takes time proportional to it. More is a
/// settings error.
pub const PEERS_IN_FULL_TOPOLOGY: u32 = 20_000;

/// The maximum number of characters of a message, timer or indication in a trace. Longer text is truncated.
pub const TRACE_TEXT: usize = 240;

/// The maximum number of threads of one run. More is a settings error.
pub const THREADS: u32 = 256;

/// The maximum number of timers of less than a microsecond that one peer sets within a millisecond of virtual time. More
/// end the run: a checked one with a violation of `no_livelock`.
pub const SHORT_TIMERS_PER_MILLISECOND: u32 = 1 << 17;

/// The maximum number of pending messages and timers on one thread of a checked run, or [`PENDING_EVENTS_PER_PEER`] for
/// each peer if that is more. More violate `no_storm`.
pub const PENDING_EVENTS: u64 = 1 << 21;

/// See [`PENDING_EVENTS`].
pub const PENDING_EVENTS_PER_PEER: u64 = 1 << 10;
