# A rating travels: somebody rates a film at one front end, and it is seen there at once; at the other front end,
# which asks another server, it is seen only when gossip has come by. Then servers go offline, one and all, and
# come back.
#
# Look at the view "Replicas" and play it slowly, or type on: peer 4 "rate 1 3", then peer 5 "view 1".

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
    title = "A rating travels",
    about = "Three servers gossip every two seconds. A rating is seen at one of them and not yet at another, and then it is; servers go offline and come back.",
    protocol = "store",
    parameters = [
        count("peers", 5, min = 3, max = 20, help = "Number of peers: the servers first, then the front ends"),
        count("replicas", 3, min = 1, max = 18, help = "Servers that hold the data; leave two peers or more for front ends"),
        span("gossip_every", "2s", min = "1ms", max = "10m", help = "How often servers tell each other what is new, on average"),
        count("clients", 0, max = 100, help = "Made-up clients at each front end, besides whoever types"),
        count("calls", 100, max = 10000, help = "Calls of each made-up client"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    faults = faults,
    # All promises but "answered": here calls are to be refused, while all servers are offline.
    check = [
        "causal", "read_your_writes", "monotonic_reads", "monotonic_writes", "writes_follow_reads", "causal_delivery",
        "exactly_once", "nothing_lost", "convergence", "log_empties",
    ],
    stop = time_limit("32s"),
)
