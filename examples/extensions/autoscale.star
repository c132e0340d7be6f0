# The load rises and falls in four phases.

experiment(
    title = "Autoscaling",
    about = "A controller adds and removes virtual nodes as the load changes. Few keys move, and hysteresis prevents flapping.",
    topic = "Distributed hash table",
    protocol = "autoscale",
    parameters = [
        count("peers", 5, min = 2, max = 100, help = "The controller and the workers"),
        count("keys", 1000, min = 200, max = 10000, help = "Number of keys"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults"),
        choice("bug", "none", choices = ["none", "no-hysteresis"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "4s", "peers": [3, 4], "keys": 200},
    network = latency(uniform = ("2ms", "15ms")),
    topology = full(),
    faults = lambda p: [at("0s", nemesis(p.nemesis, settle = "0s"))],
    stop = targets_met(within = "60s"),
)
