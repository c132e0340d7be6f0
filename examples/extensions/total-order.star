# All peers broadcast at once. The algorithms assume that no peer crashes.

ALGORITHMS = ["lamport", "sequencer", "isis"]

experiment(
    title = "Total-order broadcast",
    about = "Concurrent broadcasts are delivered in one order everywhere, by Lamport's queue, a sequencer or ISIS.",
    topic = "Time and order",
    protocol = "total-order",
    parameters = [
        count("peers", 4, min = 1, max = 50, help = "Number of peers"),
        choice("algorithm", "lamport", choices = ALGORITHMS, help = "How the peers agree on the order"),
        count("operations", 8, min = 1, max = 200, help = "Broadcasts of each peer"),
        number("loss", 0.0, min = 0.0, max = 0.5, help = "Probability that a message is lost"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults"),
        choice("bug", "none", choices = ["none", "no-tie-break"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "1s", "peers": [3, 4], "algorithm": ALGORITHMS, "operations": 4},
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = lambda p: [at("0s", nemesis(p.nemesis, settle = "0s", kinds = ["partition", "pause", "loss", "delay", "duplicate", "clock"]))],
    stop = targets_met(within = "5m"),
)
