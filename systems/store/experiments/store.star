# Three replicas hold the same data. Clients read and write at two front ends, and occasionally migrate between them.
# Updates spread by gossip, so they reach one replica before the others, but session guarantees hold at every front end.
# Forced updates are totally ordered by an elected primary. Immediate calls are linearizable: all replicas pause at a
# barrier for them.
#
# To try it, send the request "set x 5" to peer 4 and then "get x" to peer 5, or "offline" and "online" to peer 1.

experiment(
    title = "Replicated store",
    about = "Replicas serve calls locally and gossip. The clients' history is checked for causal consistency, a total order of forced updates, linearizable immediate calls, exactly-once execution and convergence.",
    topic = "Replicated store",
    protocol = "store",
    parameters = [
        count("peers", 5, min = 2, max = 100, help = "Number of peers: first the replicas, then the front ends"),
        count("replicas", 3, min = 1, max = 64, help = "Number of replicas; the other peers are front ends"),
        count("clients", 3, max = 1000, help = "Clients per front end"),
        count("calls", 60, max = 100000, help = "Calls per client"),
        number("updates", 0.5, min = 0.0, max = 1.0, help = "Fraction of calls that are updates"),
        number("forced", 0.1, min = 0.0, max = 1.0, help = "Fraction of updates that are forced: totally ordered among themselves"),
        number("immediate", 0.05, min = 0.0, max = 1.0, help = "Fraction of calls that are immediate: linearizable, through a barrier of all replicas"),
        count("keys", 8, min = 1, max = 100000, help = "Number of keys that the clients use"),
        span("think", "100ms", max = "10m", help = "Mean think time between a client's calls"),
        count("migrate_after", 15, max = 100000, help = "Calls after which a client migrates to another front end; 0: never"),
        span("gossip_every", "300ms", min = "1ms", max = "10m", help = "Mean interval between gossip rounds"),
        choice("ack", "fsync", choices = ["memory", "fsync", "f+1"], help = "When an update is acknowledged: in memory, on one disk, or on the disks of f+1 replicas"),
        count("f", 1, min = 1, max = 63, help = "With f+1: number of replicas that may be lost permanently"),
        number("overload", 0.0, min = 0.0, max = 1.0, help = "Fraction of calls that a replica rejects as overloaded"),
        span("delta", "10s", min = "100ms", max = "10m", help = "Deduplication window: older retries of a call are rejected"),
        span("election_timeout", "1s", min = "50ms", max = "1m", help = "Minimum time without a primary before replicas elect a new one"),
        choice("bug", "none", choices = ["none", "no-prev", "no-call-table", "answers-replica-timestamp", "duplicate-not-merged", "delta-too-short", "reused-incarnation", "callers-time"], help = "A known bug to inject"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    check = all_properties(),
    stop = targets_met(within = "120s"),
)
