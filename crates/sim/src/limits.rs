//! The bounds of every queue in a run, and the behaviour at each bound.

/// The maximum number of messages queued for one paused or slow peer. Further messages are dropped. Expired timers are
/// always queued, because the peer cannot have more of them than it has set.
pub const WAITING_PER_PEER: usize = 1 << 16;

/// The maximum number of effects that one peer holds until its earlier writes are durable. A peer that exceeds it
/// crashes, like a process that runs out of memory.
pub const HELD_PER_PEER: usize = 1 << 16;

/// The delay, on top of the disk's latency, until a [`write_behind`](rumormill_core::Context::write_behind) becomes
/// durable. A later ordinary write flushes it sooner.
pub const WRITE_BEHIND_LAG: std::time::Duration = std::time::Duration::from_millis(20);

/// The maximum number of clients in one [`Clients`](rumormill_core::plan::Clients). Larger values are rejected.
pub const CLIENTS: u32 = 1_000;

/// The maximum number of bytes queued on a bandwidth-limited link. Further messages are dropped.
pub const QUEUED_BYTES_PER_LINK: u64 = 1 << 20;

/// The maximum number of neighbors summed over all peers (1 GiB of memory). Larger topologies are rejected.
pub const NEIGHBORS_TOTAL: u64 = 1 << 27;

/// The maximum number of peers in a full topology, where each activation costs O(n). Larger values are rejected.
pub const PEERS_IN_FULL_TOPOLOGY: u32 = 20_000;

/// The maximum number of characters of a message, timer or indication in a trace. Longer text is truncated.
pub const TRACE_TEXT: usize = 240;

/// The maximum number of threads per run. Larger values are rejected.
pub const THREADS: u32 = 256;

/// The maximum number of sub-microsecond timers that a peer may set per millisecond of virtual time. Exceeding it ends
/// the run, with a `no_livelock` violation if the run is checked.
pub const SHORT_TIMERS_PER_MILLISECOND: u32 = 1 << 17;

/// The maximum number of pending messages and timers per thread in a checked run, or [`PENDING_EVENTS_PER_PEER`] times
/// the peer count if that is larger. Exceeding it violates `no_storm`.
pub const PENDING_EVENTS: u64 = 1 << 21;

/// See [`PENDING_EVENTS`].
pub const PENDING_EVENTS_PER_PEER: u64 = 1 << 10;

/// In runs of up to this many peers, global invariants are checked after every activation.
pub const EXACT_PEERS: u32 = 256;
