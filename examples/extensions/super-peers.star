# Gateway 1 crashes while the clients publish, and returns without its disk.

experiment(
    title = "Super-peers",
    about = "Thin clients publish and subscribe through gateways. A gateway crashes, and no delivery is lost or repeated.",
    topic = "Broadcast",
    protocol = "super-peers",
    parameters = [
        count("peers", 12, min = 2, max = 200, help = "Number of gateways and clients"),
        count("gateways", 3, min = 1, max = 20, help = "How many of the peers are gateways"),
        count("topics", 3, min = 1, max = 1000, help = "A client publishes on one topic and subscribes to the next"),
        count("publications", 25, min = 0, max = 100, help = "Publications of each client, ten a second"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = ["none", "resets-cursors"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": 6, "gateways": [2, 3], "publications": 12},
    network = latency(uniform = ("5ms", "30ms")),
    topology = full(),
    faults = lambda p: [
        at("1s", crash(1)),
        at("2s", restart(1, disk = "lost")),
        at("0s", nemesis(p.nemesis, settle = "0s")),
    ],
    stop = targets_met(within = "60s"),
)
