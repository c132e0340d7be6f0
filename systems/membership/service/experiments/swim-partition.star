# A group is split in two, longer than suspicions take: each half takes the other for failed. When the network is whole
# again, some peer looks for one that it lost, both learn what the halves say of each other, and everybody refutes it.

experiment(
    title = "SWIM: a split group finds together",
    about = "Two halves count each other out while the network is split; then peers that look for lost ones bring them together.",
    protocol = "swim",
    parameters = [
        count("peers", 20, min = 2, max = 2000, help = "Number of peers"),
        count("split_for", 40, min = 1, max = 480, help = "For how many seconds the network is split"),
        span("period", "1s", min = "10ms", max = "10m", help = "The protocol period: how often a peer pings"),
        span("reconnect_every", "10s", max = "10m", help = "How often a peer looks for one that it lost, on average; 0s: never"),
        span("sync_every", "30s", max = "10m", help = "How often a peer exchanges all that it knows with another, on average; 0s: never"),
        span("remember", "10m", min = "1s", max = "1h", help = "For how long lost peers are remembered, and sought"),
        choice("detector", "probes", choices = ["probes", "heartbeats"], help = "How a peer finds out that another one does not answer: SWIM's pings, or heartbeats and phi accrual"),
        span("settle", "60s", max = "10m", help = "A peer is done when it has counted all peers for so long"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = lambda p: [at("10s", partition(halves())), at(str(10 + p.split_for) + "s", heal())],
    check = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"],
    stop = targets_met(within = "600s"),
)
