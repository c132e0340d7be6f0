# Peer 1 broadcasts five times a second. Some peers crash and return, and the tree is repaired before the last broadcast.

def faults(p):
    victims = list(range(2, min(2 + p.crashes, p.peers + 1)))
    crashes = [at("2s", crash(victims)), at("3s", restart(victims))] if victims else []
    return crashes + [at("1s", nemesis(p.nemesis, settle = "0s", peers = list(range(2, p.peers + 1))))]

experiment(
    title = "Plumtree",
    about = "A flood over HyParView prunes itself to a tree, which takes N - 1 payloads per broadcast and is repaired after crashes.",
    topic = "Broadcast",
    protocol = "plumtree",
    parameters = [
        count("peers", 24, min = 2, max = 10000, help = "Number of peers"),
        count("broadcasts", 30, min = 25, max = 1000, help = "Number of broadcasts; the tree must be stable before the last"),
        count("crashes", 3, min = 0, max = 1000, help = "How many peers crash for a second"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = ["none", "never-grafts"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": [6, 10], "crashes": 1, "broadcasts": 45},
    network = latency(uniform = ("5ms", "15ms")),
    topology = regular_graph(4),
    faults = faults,
    stop = lambda p: targets_met(within = str(15 + p.broadcasts // 5) + "s"),
)
