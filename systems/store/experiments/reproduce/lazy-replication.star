# The experiment behind `rumormill reproduce lazy-replication`. There is no message loss and no crash, so the message
# counts should match the algorithm's formulas.

experiment(
    title = "Lazy replication, measured",
    about = "Clients load the replicas of a store evenly, over a lossless network.",
    protocol = "store",
    parameters = [
        count("peers", 6, min = 2, max = 100, help = "Number of peers: first the replicas, then the front ends"),
        count("replicas", 3, min = 1, max = 64, help = "Number of replicas; the other peers are front ends, each preferring a different replica"),
        count("clients", 1, min = 1, max = 1000, help = "Clients per front end, each with one call in flight"),
        count("calls", 10000, min = 1, max = 100000, help = "Calls per client"),
        number("updates", 1.0, min = 0.0, max = 1.0, help = "Fraction of calls that are updates"),
        number("forced", 0.0, min = 0.0, max = 1.0, help = "Fraction of updates that are forced: totally ordered among themselves"),
        number("immediate", 0.0, min = 0.0, max = 1.0, help = "Fraction of calls that are immediate: linearizable, through a barrier of all replicas"),
        span("think", "100ms", max = "10m", help = "Mean think time between a client's calls"),
        span("gossip_every", "1s", min = "1ms", max = "10m", help = "Mean interval between gossip rounds"),
        count("gossip_after", 1000000, min = 1, max = 1000000, help = "Number of updates after which a replica gossips immediately"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    topology = full(),
    stop = time_limit("62s"),
    check = [],
)
