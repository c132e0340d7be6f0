# What `rumormill reproduce lazy-replication` runs, with many values. Nothing is lost and nobody crashes: messages are
# counted, and they should be those that the algorithm needs.

experiment(
    title = "Lazy replication, counted",
    about = "Clients load the replicas of a store evenly, over a network that loses nothing.",
    protocol = "store",
    parameters = [
        count("peers", 6, min = 2, max = 100, help = "Number of peers: the replicas first, then the front ends"),
        count("replicas", 3, min = 1, max = 64, help = "Replicas; the other peers are front ends, and each prefers another replica"),
        count("clients", 1, min = 1, max = 1000, help = "Clients at each front end, each with one call at a time"),
        count("calls", 10000, min = 1, max = 100000, help = "Calls of each client"),
        number("updates", 1.0, min = 0.0, max = 1.0, help = "Share of updates among the calls"),
        number("forced", 0.0, min = 0.0, max = 1.0, help = "Share of forced ones among the updates"),
        number("immediate", 0.0, min = 0.0, max = 1.0, help = "Share of immediate ones among all calls"),
        span("think", "100ms", max = "10m", help = "Pause of a client between two calls, on average"),
        span("gossip_every", "1s", min = "1ms", max = "10m", help = "How often replicas gossip, on average"),
        count("gossip_after", 1000000, min = 1, max = 1000000, help = "Updates after which a replica gossips at once"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    topology = full(),
    stop = time_limit("62s"),
    check = [],
)
