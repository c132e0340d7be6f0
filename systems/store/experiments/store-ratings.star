# A client rates a movie at one front end and sees the rating there immediately. The other front end uses another
# replica, and sees it only after gossip. Then one replica and later all replicas go offline and come back.
#
# Play the run slowly in the Replicas tab, or send requests: "rate 1 3" to peer 4, then "view 1" to peer 5.

def faults(p):
    servers = range(1, p.replicas + 1)
    first, second = p.replicas + 1, p.replicas + 2
    return [
        at("1s", request(peers(first), "movie 1 Toy Story (1995)")),
        at("6s", request(peers(first), "rate 1 4.5")),
        at("6100ms", request(peers(first), "view 1")),
        at("6100ms", request(peers(second), "view 1")),
        at("11s", request(peers(second), "view 1")),
        at("12s", request(peers(1), "offline")),
        at("13s", request(peers(first), "view 1")),
    ] + [at("14s", request(peers(n), "offline")) for n in servers] + [
        at("15s", request(peers(second), "view 1")),
    ] + [at("22s", request(peers(n), "online")) for n in servers] + [
        at("23s", request(peers(first), "rate 1 2")),
        at("23100ms", request(peers(second), "view 1")),
        at("28s", request(peers(second), "view 1")),
    ]

experiment(
    title = "Store: propagation of a rating",
    about = "Three replicas gossip every two seconds, so a rating is visible at one before the others. Then replicas go offline and come back.",
    topic = "Replicated store",
    protocol = "store",
    parameters = [
        count("peers", 5, min = 3, max = 20, help = "Number of peers: first the replicas, then the front ends"),
        count("replicas", 3, min = 1, max = 18, help = "Number of replicas; leave at least two peers for front ends"),
        span("gossip_every", "2s", min = "1ms", max = "10m", help = "Mean interval between gossip rounds"),
        count("clients", 0, max = 100, help = "Synthetic clients per front end, in addition to typed requests"),
        count("calls", 100, max = 10000, help = "Calls per synthetic client"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    faults = faults,
    # All properties except "answered": calls are expected to fail while all replicas are offline.
    check = [
        "causal", "read_your_writes", "monotonic_reads", "monotonic_writes", "writes_follow_reads", "causal_delivery",
        "exactly_once", "nothing_lost", "convergence", "log_empties",
    ],
    stop = time_limit("32s"),
)
