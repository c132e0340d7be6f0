# Every peer routes to random targets. The protocol generates its own graph.

GRAPHS = ["erdos-renyi", "barabasi-albert", "watts-strogatz", "kleinberg"]

experiment(
    title = "Small worlds",
    about = "Peers route greedily on a random graph. Short paths exist in all four kinds, but only some let a peer find them.",
    topic = "Overlay routing",
    protocol = "small-world",
    parameters = [
        count("peers", 49, min = 2, max = 1000000, help = "Number of peers"),
        choice("graph", "kleinberg", choices = GRAPHS, help = "The kind of random graph"),
        count("exponent", 2, min = 0, max = 10, help = "Kleinberg: a long link of length d has the weight 1/d^exponent"),
        number("rewiring", 0.1, min = 0.0, max = 1.0, help = "Watts-Strogatz: the probability that a link is rewired"),
        count("graph_seed", 1, help = "Selects the graph; the run's seed selects the routes"),
        count("routes", 5, min = 1, max = 1000, help = "Routes from each peer"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults"),
        choice("bug", "none", choices = ["none", "ignores-dead-ends"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "500ms", "peers": [14, 25], "graph": GRAPHS, "graph_seed": [1, 2, 3], "routes": 3},
    network = latency(uniform = ("2ms", "10ms")),
    topology = grid(),
    faults = lambda p: [at("0s", nemesis(p.nemesis, settle = "0s"))],
    stop = targets_met(within = "10m"),
)
