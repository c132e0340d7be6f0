# The flood under message loss, a partition and crashes. Anti-entropy lets it complete; with anti_entropy off,
# eventual_delivery is violated.

def faults(p):
    victims = random_peers(p.crashes, draw = 1)
    return [
        at("0s", partition(halves())),
        at("1s", crash(victims)),
        at("3s", restart(victims, disk = "kept")),
        at("6s", heal()),
        at("0s", nemesis(p.nemesis, settle = "0s")),
    ]

experiment(
    title = "Flood under faults",
    about = "30 % of the messages are lost, the network is partitioned for six seconds, and some peers crash and restart from disk.",
    topic = "Broadcast",
    protocol = "flood",
    parameters = [
        count("peers", 20, min = 2, help = "Number of peers"),
        expression("messages", "5", variables = ["peerid", "peers"], help = "Messages per peer; may use peerid (1 to peers)"),
        count("crashes", 3, min = 0, max = 1000, help = "Peers that crash after 1 s and restart from disk at 3 s"),
        number("loss", 0.3, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        count("degree", 8, min = 2, max = 1000, help = "Neighbors per peer"),
        choice("signed", "auto", choices = ["auto", "yes", "no"], help = "Authors sign their messages; auto: up to 1,000 peers"),
        flag("anti_entropy", True, help = "Peers periodically reconcile their messages with a random neighbor; without it, the run does not complete"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
    ],
    explore = {"nemesis": "5s"},
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = lambda p: regular_graph(p.degree),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "60s"),
)
