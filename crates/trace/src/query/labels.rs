//! The former labels of events in the built-in systems, which searches still accept.

use super::pattern::Part;

/// The message kinds, timers, metrics, relations and states that were renamed after a release, as (former, current).
const RENAMED: &[(&str, &str)] = &[
    // Raft, also within the store.
    ("hello", "JoinRequest"),
    ("ask", "RequestVote"),
    ("vote", "RequestVoteResponse"),
    ("ask", "PreVote"),
    ("vote", "PreVoteResponse"),
    ("RequestVote", "PreVote"),
    ("RequestVoteResponse", "PreVoteResponse"),
    ("beat", "Heartbeat"),
    ("append", "AppendEntries"),
    ("answer", "AppendEntriesResponse"),
    ("take over", "TimeoutNow"),
    ("lines", "ClientEntries"),
    ("snapshot", "InstallSnapshot"),
    ("Patience", "ElectionTimeout"),
    ("Beat", "HeartbeatTimeout"),
    ("Calm", "LeaderStable"),
    ("order", "AppendEntries"),
    ("ordered", "AppendEntriesResponse"),
    // The replicated store.
    ("stop", "barrier"),
    ("stopped", "barrier_ack"),
    ("dismissed", "retired"),
    ("alive", "lease"),
    ("roam", "migration"),
    ("manage", "admin"),
    // The ring overlay, the distributed hash table and the swarm.
    ("ask", "stabilize"),
    ("tell", "successor_list"),
    ("before", "notify"),
    ("find", "lookup"),
    ("found", "lookup_response"),
    ("relay", "recursive_lookup"),
    ("arrived", "recursive_lookup_response"),
    ("have", "read_response"),
    ("keep", "replicate"),
    ("kept", "replicate_ack"),
    ("compare", "anti_entropy"),
    ("copy", "key_transfer"),
    ("right", "correct"),
    ("kept_bytes", "stored_bytes"),
    ("hello", "handshake"),
    ("ask", "block_request"),
    // The overlay.
    ("probed", "probe_ack"),
    ("links", "link_state"),
    ("have", "link_state_summary"),
    ("parcel", "packet"),
    ("arrived", "packet_ack"),
    ("Late", "PingTimeout"),
    ("Parcel", "PacketTimeout"),
    ("width_kbit", "bandwidth_kbit"),
    ("doubted", "suspected_cheaters"),
    ("doubt", "suspected_cheater"),
    // SWIM, and the mesh of statecharts.
    ("inside", "member"),
    ("others", "peer_list"),
    ("said", "publish"),
    ("taken", "publish_ack"),
];

/// If the name in `part` is a former label, returns the labels that replaced it.
pub(super) fn renamed(part: &Part) -> Vec<&'static str> {
    RENAMED.iter().filter(|(former, _)| part.name.as_deref() == Some(*former)).map(|&(_, current)| current).collect()
}
