experiment(
    title = "gossip",
    about = "A rumor starts at peer 1 and reaches every peer, despite random faults.",
    protocol = python("protocol.py", folder = "..", name = "gossip"),
    parameters = [
        count("peers", 20, min = 2, help = "Number of peers"),
        span("nemesis", "2s", max = "1m", help = "How long a nemesis causes random faults; 0s for none, as processes need"),
        number("loss", 0.2, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        flag("retransmit", True, help = "Whether peers repeat the rumor; turn it off to find a bug"),
    ],
    topology = regular_graph(4),
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    faults = lambda p: [at("0s", nemesis(p.nemesis))],
    check = all_properties(),
    stop = targets_met(within = "60s"),
)
