def faults(p):
    victims = random_peers(p.crashes, draw = 1)
    return [
        at("0s", partition(halves())),
        at("500ms", crash(victims)),
        at("1s", restart(victims)),
        at("2s", heal()),
    ]

experiment(
    title = "gossip",
    about = "A rumor starts at peer 1 and reaches every peer, despite lost messages, a partition and crashes.",
    protocol = "gossip",
    parameters = [
        count("peers", 20, min = 2, help = "Number of peers"),
        count("crashes", 2, min = 0, max = 1000, help = "Peers that crash and restart"),
        number("loss", 0.2, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    topology = random_graph(4),
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "60s"),
)
