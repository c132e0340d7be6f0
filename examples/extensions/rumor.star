# Peer 1 has an update. The run lasts long enough for any strategy to end. Only flooding uses the topology.

STRATEGIES = ["flood", "push", "pull", "push-counter", "blind-coin", "pull-counter"]

def duration(p):
    log2 = len([bit for bit in range(20) if p.peers >> bit])
    cycles = 16 + 3 * log2 + 4 * p.k + (20 if p.strategy == "pull-counter" else 0)
    return p.nemesis + (str(100 * cycles) + "ms")

experiment(
    title = "Rumors",
    about = "One update spreads by flooding, anti-entropy or rumor mongering. Less traffic leaves more peers uninformed.",
    topic = "Broadcast",
    protocol = "rumor",
    parameters = [
        count("peers", 50, min = 2, max = 1000000, help = "Number of peers"),
        choice("strategy", "push-counter", choices = STRATEGIES, help = "How the update spreads; the last three are rumor mongering"),
        count("k", 2, min = 1, max = 100, help = "The counter's limit, or the inverse of the probability of losing interest"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults"),
        choice("bug", "none", choices = ["none", "reinfects"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "1s", "peers": 16, "strategy": STRATEGIES, "k": [1, 3]},
    network = latency(uniform = ("5ms", "30ms")),
    topology = regular_graph(4),
    faults = lambda p: [at("0s", nemesis(p.nemesis, kinds = ["crash", "partition", "pause", "loss", "delay", "duplicate"]))],
    stop = lambda p: time_limit(duration(p)),
)
