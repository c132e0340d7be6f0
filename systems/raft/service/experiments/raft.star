# Peers keep one journal. Leaders crash, a peer loses its disk and comes back as somebody else, the peers are
# split in halves; messages are lost, doubled and overtaken. In the end everybody has every line, in one order.
# A flaw leaves out one of Raft's rules. It takes an unlucky moment to show: many crashes, a short timeout, many seeds.

def seconds(n):
    return str(n) + "s"

def faults(p):
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(seconds(2 + 2 * n), crash(random_peers(1, draw = n))),
            at(seconds(3 + 2 * n), restart(random_peers(1, draw = n), disk = "kept")),
        ]
    ]
    end = 2 + 2 * p.crashes
    lost = [at(seconds(end), crash(peers(1))), at(seconds(end + 1), restart(peers(1), disk = "lost"))] if p.lose_disk else []
    founding = [at("10ms", request(all_peers(), "found"))]
    return founding + crashes + lost + [at(seconds(end + 4), partition(halves())), at(seconds(end + 6), heal())]

experiment(
    title = "Raft: a replicated log",
    about = "Peers write lines into one journal; a leader puts them in order. Leaders crash, a disk is lost, halves are split: what is committed stays.",
    protocol = "raft",
    parameters = [
        count("peers", 5, min = 1, max = 15, help = "Number of peers"),
        count("founders", 0, min = 0, max = 15, help = "The first so many are members from the beginning, others are let in; 0: all"),
        expression("lines", "60", variables = ["peerid", "peers"], help = "Lines that each peer writes; may use peerid (1 to peers)"),
        span("create_every", "250ms", min = "1ms", max = "1m", help = "Time between two lines of a peer"),
        span("timeout", "300ms", min = "20ms", max = "1m", help = "How long a follower waits for its leader, at least"),
        count("crashes", 3, min = 0, max = 100, help = "How many times a random peer crashes for a second"),
        flag("lose_disk", True, help = "Peer 1 also crashes and loses its disk"),
        count("compact_every", 50, min = 1, max = 100000, help = "Commands after which the log is compacted"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        choice("flaw", "none", choices = ["none", "forgets-votes", "counts-old-terms", "reuses-incarnations"], help = "A rule of Raft to leave out; it takes an unlucky moment to show"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss) + duplicate(0.01) + reorder(0.05, by = "100ms"),
    topology = full(),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "120s"),
)
