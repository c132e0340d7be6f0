# Every peer of a community creates its share of messages, and every member must end with all of them.

experiment(
    title = "Flood community",
    about = "Every peer floods its messages to its neighbors; the run ends when every peer has every message.",
    topic = "Broadcast",
    protocol = "flood",
    parameters = [
        count("peers", 10, min = 1, help = "Number of peers"),
        expression("messages", "1", variables = ["peerid", "peers"], help = "Messages per peer; may use peerid (1 to peers), as in 100 if peerid == 1 else 0"),
        count("degree", 8, min = 2, max = 1000, help = "Neighbors per peer"),
        count("fanout", 10, min = 1, max = 1000, help = "Maximum number of neighbors to which a new message is pushed"),
        choice("signed", "auto", choices = ["auto", "yes", "no"], help = "Authors sign their messages; auto: up to 1,000 peers"),
        choice("durable", "auto", choices = ["auto", "yes", "no"], help = "Peers keep messages on disk; auto: up to 1,000 peers"),
        flag("anti_entropy", True, help = "Peers periodically reconcile their messages with a random neighbor"),
        span("sync_every", "1s", min = "10ms", max = "10m", help = "Mean interval between anti-entropy rounds"),
        span("create_every", "20ms", max = "10m", help = "Interval between a peer's messages"),
        number("loss", 0.0, min = 0.0, max = 0.99, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = lambda p: regular_graph(p.degree),
    stop = targets_met(within = "60s"),
    check = [],  # Checks would slow a run of a million peers; --check all turns them on.
    explore_check = all_properties(),
    watch = {"messages": "45 if peerid == 1 else 0", "create_every": "1s"},  # The defaults end within two seconds.
)
