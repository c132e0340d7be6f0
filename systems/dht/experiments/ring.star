# Nodes on a ring look up keys while others join and crash. Stabilization eventually repairs every successor list. With
# `--bootstrap-peers 1 --join-every 1ms` all other nodes join at once; with `--churn 1` one node crashes and one
# restarts every second. `--overlay kademlia` runs the same workload on Kademlia.

def seconds(n):
    return str(n) + "s"

def faults(p):
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(seconds(3 + 2 * n), crash(random_peers(1, draw = n))),
            at(seconds(8 + 2 * n), restart(random_peers(1, draw = n), disk = "kept")),
        ]
    ]
    return crashes + ([at("5s", crash(share(0, p.fail)))] if p.fail > 0 else [])

def session_churn(p):
    return churn(up = str(int(1000 * p.peers / p.churn)) + "ms", down = "5s", until = "30s") if p.churn > 0 else None

experiment(
    title = "Ring: Chord and Kademlia",
    about = "Nodes look up the owner of a key, halving the distance with each hop. Others join and crash, and stabilization repairs the ring.",
    topic = "Distributed hash table",
    protocol = "ring",
    parameters = [
        count("peers", 24, min = 1, max = 1000000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "Routing algorithm: Chord (successors and fingers) or Kademlia (k-buckets)"),
        choice("routing", "iterative", choices = ["iterative", "recursive"], help = "Chord: the origin queries each hop (iterative), or each hop forwards the lookup (recursive)"),
        expression("virtual_nodes", "1", variables = ["peerid"], help = "Chord: virtual nodes per peer, 1 to 1024; a peer's share of the keys is proportional"),
        count("bootstrap_peers", 0, min = 0, max = 1000000, help = "Number of peers that bootstrap the ring; the others join one at a time; 0: all"),
        count("successors", 8, min = 1, max = 64, help = "Chord: length of the successor list"),
        count("proximity", 4, max = 64, help = "Chord: candidates measured for each finger (proximity neighbor selection); 0: off"),
        count("bucket", 20, min = 1, max = 64, help = "Kademlia: k, the size of a bucket and of a lookup's result"),
        count("alpha", 3, min = 1, max = 16, help = "Kademlia: concurrent requests per lookup path"),
        count("paths", 1, min = 1, max = 16, help = "Disjoint paths per lookup"),
        expression("lookups", "20", variables = ["peerid", "peers"], help = "Random keys that each node looks up; may use peerid (1 to peers)"),
        span("think", "500ms", min = "1ms", max = "10m", help = "Mean think time between a node's lookups"),
        span("stabilize_every", "500ms", min = "1ms", max = "10m", help = "Mean interval between stabilization rounds, each of which also refreshes one finger or bucket"),
        span("timeout", "500ms", min = "1ms", max = "1m", help = "Response timeout, after which a request is retried"),
        count("tries", 2, min = 1, max = 100, help = "Attempts before a node is declared dead"),
        span("join_every", "100ms", min = "1ms", max = "10m", help = "Interval between joins"),
        count("crashes", 0, min = 0, max = 1000, help = "How many times a random node crashes for five seconds"),
        number("churn", 0.0, min = 0.0, max = 1000.0, help = "Crashes per second during the first 30 s; each node restarts after about 5 s"),
        number("fail", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that crash permanently at 5 s"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = lambda p: full() if p.peers <= 20000 else random_graph(8),
    faults = faults,
    churn = session_churn,
    check = all_properties(),
    stop = targets_met(within = "600s"),
)
