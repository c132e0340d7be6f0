# The store under message loss, duplication and reordering, crashes of replicas and front ends, a partition, and clock
# skew of seconds. Set `bug` to see which guarantee a known bug violates.

def random_faults(p):
    kinds = ["crash", "partition", "pause", "loss", "delay", "duplicate"]
    if p.ack == "f+1":
        return [at(p.bootstrap_window, nemesis(p.nemesis, kinds = kinds, lose_disks = [3]))]

    # Histories use the front ends' clocks, and a replica with an empty disk relies on its own.
    return [
        at(p.bootstrap_window, nemesis(p.nemesis, kinds = kinds)),
        at(p.bootstrap_window, nemesis(p.nemesis, kinds = ["clock"], peers = [1, 2, 3])),
    ]

def faults(p):
    if p.nemesis != "0s":
        return random_faults(p)
    return [
        at("0s", clock(peers(1), offset = "1200ms")),
        at("1s", clock(peers(2), offset = "-900ms", drift_ppm = 200)),
        at("2s", crash(peers(2))),
        at("3s", restart(peers(2), disk = "kept")),
        at("4s", partition(peers(1, 4))),
        at("6s", heal()),
        at("6500ms", crash(peers(4))),
        at("7s", restart(peers(4), disk = "kept")),
        at("8s", pause(peers(3))),
        at("9s", resume(peers(3))),
        at("10s", crash(peers(3))),
        at("11s", restart(peers(3), disk = "kept" if p.ack != "f+1" else "lost")),
    ]

experiment(
    title = "Replicated store under faults",
    about = "Message loss, duplication, delays, crashes, a partition and clock skew; with f+1, a replica also loses its disk. Every guarantee holds.",
    topic = "Replicated store",
    protocol = "store",
    parameters = [
        count("peers", 5, min = 5, max = 100, help = "Number of peers: first the replicas, then the front ends"),
        count("replicas", 3, min = 3, max = 64, help = "Number of replicas; the other peers are front ends"),
        count("clients", 3, max = 1000, help = "Clients per front end"),
        count("calls", 100, max = 100000, help = "Calls per client"),
        number("updates", 0.5, min = 0.0, max = 1.0, help = "Fraction of calls that are updates"),
        number("forced", 0.2, min = 0.0, max = 1.0, help = "Fraction of updates that are forced: totally ordered among themselves"),
        number("immediate", 0.1, min = 0.0, max = 1.0, help = "Fraction of calls that are immediate: linearizable, through a barrier of all replicas"),
        count("keys", 8, min = 1, max = 100000, help = "Number of keys that the clients use"),
        span("think", "80ms", max = "10m", help = "Mean think time between a client's calls"),
        count("migrate_after", 10, max = 100000, help = "Calls after which a client migrates to another front end; 0: never"),
        span("gossip_every", "300ms", min = "1ms", max = "10m", help = "Mean interval between gossip rounds"),
        choice("ack", "f+1", choices = ["fsync", "f+1"], help = "When an update is acknowledged: on one disk, or on the disks of f+1 replicas"),
        count("f", 1, min = 1, max = 63, help = "With f+1: number of replicas that may be lost permanently"),
        number("overload", 0.1, min = 0.0, max = 1.0, help = "Fraction of calls that a replica rejects as overloaded"),
        number("loss", 0.05, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        number("duplication", 0.1, min = 0.0, max = 0.9, help = "Probability that a message is duplicated"),
        span("delta", "20s", min = "5s", max = "10m", help = "Deduplication window: older retries of a call are rejected; also the clients' timeout"),
        span("election_timeout", "500ms", min = "50ms", max = "1m", help = "Minimum time without a primary before replicas elect a new one"),
        span("bootstrap_window", "3s", min = "1500ms", max = "10m", help = "A replica that starts with an empty disk before this time on its clock bootstraps the store; later, it assumes that it lost its disk"),
        span("nemesis", "0s", max = "1m", help = "How long a nemesis causes random faults after the bootstrap window, instead of the listed ones"),
        choice("bug", "none", choices = ["none", "no-prev", "no-call-table", "answers-replica-timestamp", "duplicate-not-merged", "delta-too-short", "reused-incarnation", "callers-time"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "4s", "ack": ["fsync", "f+1"], "clients": 2, "calls": 20, "think": "250ms", "keys": [2, 8]},
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss) + duplicate(p.duplication) + reorder(0.2, by = "400ms"),
    topology = full(),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "180s"),
)
