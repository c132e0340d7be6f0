# Peers elect a leader. Random peers crash, including the leader, and then the network is partitioned into halves.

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
    return crashes + [at(seconds(end), partition(halves())), at(seconds(end + 2), heal()), at("0s", nemesis(p.nemesis))]

experiment(
    title = "Leader election",
    about = "Raft's leader election under crashes and a partition. Each term has at most one leader.",
    topic = "Consensus",
    protocol = "election",
    parameters = [
        count("peers", 5, min = 1, max = 100, help = "Number of peers; a majority elects the leader"),
        span("timeout", "300ms", min = "20ms", max = "1m", help = "Minimum election timeout"),
        count("crashes", 3, min = 0, max = 100, help = "How many times a random peer crashes for a second"),
        span("settle", "10s", max = "10m", help = "A peer is done when its leader has not changed for this long"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
    ],
    explore = {"nemesis": "5s", "peers": [3, 5]},
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "120s"),
)
