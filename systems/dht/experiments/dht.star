# A distributed hash table with quorum replication. Each node writes its own keys and reads those of all nodes, while
# nodes crash and restart.

def seconds(n):
    return str(n) + "s"

def faults(p):
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(seconds(3 + 2 * n), crash(random_peers(1, draw = n))),
            at(seconds(8 + 2 * n), restart(random_peers(1, draw = n), disk = "lost" if p.lose_disks else "kept")),
        ]
    ]

    # Writes are not idempotent, because real links never duplicate a message.
    kinds = ["crash", "partition", "pause", "loss", "delay"]
    forgetful = [1] if p.write_quorum > 1 and p.peers > 2 and not p.lose_disks else []
    random = [at("1s", nemesis(p.nemesis, settle = "30s", kinds = kinds, lose_disks = forgetful))]
    return crashes + random + ([at("5s", crash(share(0, p.fail)))] if p.fail > 0 else [])

experiment(
    title = "Distributed hash table",
    about = "Any node accepts reads and writes. Each key is replicated on several nodes with read and write quorums, so crashes lose no data.",
    topic = "Distributed hash table",
    protocol = "dht",
    parameters = [
        count("peers", 24, min = 1, max = 1000000, help = "Number of peers"),
        count("bootstrap_peers", 0, min = 0, max = 1000000, help = "Number of peers that bootstrap the ring; the others join one at a time; 0: all"),
        count("replication_factor", 3, min = 1, max = 16, help = "N: number of replicas of each key"),
        count("read_quorum", 2, min = 1, max = 16, help = "R: replicas that must respond to a read"),
        count("write_quorum", 2, min = 1, max = 16, help = "W: replicas that must acknowledge a write"),
        count("operations", 40, min = 0, max = 1000000, help = "Reads and writes per node"),
        count("keys", 4, min = 1, max = 1000000, help = "Keys that each node writes"),
        span("operation_interval", "200ms", min = "1ms", max = "10m", help = "Mean interval between a node's operations"),
        count("crashes", 0, min = 0, max = 1000, help = "How many times a random node crashes for five seconds"),
        flag("lose_disks", False, help = "Crashed nodes restart with an empty disk"),
        number("fail", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that crash permanently at 5 s"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        flag("signed", False, help = "Each node signs its values and reads only its own; no other node can replace them"),
        choice("attack", "none", choices = ["none", "drop", "forge", "flood"], help = "Attack: drop stored values, forge responses, or flood with writes"),
        number("attackers", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that attack"),
        span("nemesis", "0s", max = "5m", help = "How long a nemesis causes random faults as well"),
        flag("stale_siblings", False, help = "Accept an old value beside one whose writer did not see it, as sloppy quorums allow"),
        choice("bug", "none", choices = ["none", "answers-alone", "forgets-tombstones"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "5s", "stale_siblings": True, "peers": [4, 6], "operations": 20, "keys": [1, 4]},
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = lambda p: full() if p.peers <= 20000 else random_graph(8),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "600s"),
)
