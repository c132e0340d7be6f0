# Nodes on a circle look keys up; some join, some crash for good or for a while. Sooner or later each node knows those
# that follow it again. With `--founders 1 --join-every 1ms` all others join at once; with `--churn 1` a node crashes every
# second, and one comes back. The same load goes over Kademlia with `--overlay kademlia`.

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

def come_and_go(p):
    return churn(up = str(int(1000 * p.peers / p.churn)) + "ms", down = "5s", until = "30s") if p.churn > 0 else None

experiment(
    title = "The ring: Chord and Kademlia",
    about = "Nodes on a circle look up who owns a key, each time halving the way. Others join and crash, and the circle closes again.",
    protocol = "ring",
    parameters = [
        count("peers", 24, min = 1, max = 1000000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "How nodes know each other: Chord's successors and fingers, or Kademlia's buckets"),
        choice("routing", "iterative", choices = ["iterative", "recursive"], help = "Chord: does who looks up ask each node itself, or does each hand the lookup on?"),
        expression("places", "1", variables = ["peerid"], help = "Chord: places of each peer on the circle, 1 to 1024; who has twice as many has twice the keys"),
        count("founders", 0, min = 0, max = 1000000, help = "The first so many begin as a ring, the others join one after the other; 0: all begin"),
        count("successors", 8, min = 1, max = 64, help = "Chord: nodes after it that each node knows"),
        count("proximity", 4, max = 64, help = "Chord: nodes that are measured for each finger, to take one that answers soon; 0: none"),
        count("bucket", 20, min = 1, max = 64, help = "Kademlia: nodes in a bucket, and nodes that a lookup finds"),
        count("alpha", 3, min = 1, max = 16, help = "Kademlia: nodes that a lookup asks at the same time"),
        count("paths", 1, min = 1, max = 16, help = "Paths of a lookup that have no node in common"),
        expression("lookups", "20", variables = ["peerid", "peers"], help = "Random keys that each node looks up; may use peerid (1 to peers)"),
        span("think", "500ms", min = "1ms", max = "10m", help = "Pause between two lookups of a node, on average"),
        span("stabilize_every", "500ms", min = "1ms", max = "10m", help = "How often a node looks after its successors and one finger or bucket, on average"),
        span("timeout", "500ms", min = "1ms", max = "1m", help = "How long it waits for an answer before it asks again"),
        count("tries", 2, min = 1, max = 100, help = "How often it asks before it takes a node for dead"),
        span("join_every", "100ms", min = "1ms", max = "10m", help = "Time between two nodes that join"),
        count("crashes", 0, min = 0, max = 1000, help = "How many times a random node crashes for five seconds"),
        number("churn", 0.0, min = 0.0, max = 1000.0, help = "Nodes that crash in each of the first 30 seconds, to come back after about five"),
        number("fail", 0.0, min = 0.0, max = 0.9, help = "Share of the nodes that fail at once, for good, after five seconds"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = lambda p: full() if p.peers <= 20000 else random_graph(8),
    faults = faults,
    churn = come_and_go,
    check = all_properties(),
    stop = targets_met(within = "600s"),
)
