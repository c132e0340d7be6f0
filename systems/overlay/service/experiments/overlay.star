# Fifty nodes at sites all over the world, each with links to a few others. Each chooses them for its own good: those that
# bring it everywhere soonest, given the links of all others. Compare `--policy random`, `regular`, `closest` and `mesh`.
# Type `explain` to a peer to hear why it has its links, or `send 7 hello` to send something over the overlay. EGOIST's own
# times are `--epoch 60s --beat 20s --answer-within 3s`: here all goes twenty times faster, to be watched.

def seconds(n):
    return str(n) + "s"

# With the metric bandwidth: what the accesses of the peers carry, in turn. A link carries what the narrower one does.
ACCESSES = ["100Mbit", "50Mbit", "10Mbit", "2Mbit"]

def accesses(p):
    return [
        at("0s", link(senders, receivers, bandwidth(ACCESSES[n]) + loss(p.loss)))
        for n in range(1, len(ACCESSES))
        for behind in [[peer for peer in range(1, p.peers + 1) if peer % len(ACCESSES) == n]]
        for senders, receivers in [(behind, all_peers()), (all_peers(), behind)]
        if behind
    ]

def faults(p):
    return (accesses(p) if p.metric == "bandwidth" else []) + [
        fault
        for n in range(p.crashes)
        for fault in [
            at(seconds(20 + 5 * n), crash(1 + (7 * n + 6) % p.peers)),
            at(seconds(30 + 5 * n), restart(1 + (7 * n + 6) % p.peers, disk = "lost")),
        ]
    ]

experiment(
    title = "The selfish overlay",
    about = "Nodes choose a few neighbors for their own good, carry what the others send, and choose anew when somebody goes.",
    protocol = "overlay",
    parameters = [
        count("peers", 50, min = 2, max = 2000, help = "Number of peers; more than 50 share the sites"),
        choice("policy", "best-response", choices = ["best-response", "min-max", "variable", "random", "regular", "closest", "mesh", "coverage"], help = "How a node chooses its links"),
        count("degree", 3, min = 1, max = 1000, help = "How many links a node may have"),
        number("epsilon", 0.1, min = 0.0, max = 10.0, help = "Links are changed only when that saves more than this share of the cost"),
        count("donated", 0, max = 64, help = "So many of its links a node gives to circles through all nodes; an even number"),
        count("sample", 0, max = 10000, help = "A node looks at so many others when it chooses; 0: at all"),
        choice("metric", "delay", choices = ["delay", "load", "bandwidth"], help = "What links cost"),
        expression("load", "100", variables = ["peerid"], help = "How busy each node is, in hundredths; for the metric load"),
        choice("measure", "pings", choices = ["pings", "coordinates"], help = "How delays are known: everybody is pinged, or they follow from coordinates"),
        count("probes", 8, min = 1, max = 10000, help = "With coordinates: how many others are pinged in an epoch"),
        span("epoch", "3s", min = "100ms", max = "1h", help = "How often a node chooses anew"),
        span("beat", "1s", min = "100ms", max = "1h", help = "How often it looks whether its neighbors are there"),
        span("answer_within", "1s", min = "10ms", max = "10m", help = "Who has not answered by then does not"),
        flag("repairs_at_once", False, help = "Is a lost link replaced at once, and not only in the next epoch?"),
        span("target", "150ms", min = "1ms", max = "1h", help = "With the policy variable: how far the farthest node may be"),
        count("hops", 2, min = 1, max = 64, help = "With the policy coverage: how far searches go"),
        count("cheaters", 0, max = 2000, help = "The last so many say that their links cost more than they do"),
        number("exaggeration", 2.0, min = 0.01, max = 100.0, help = "How many times more"),
        count("parcels", 0, max = 1000000, help = "Parcels that each node sends to others, over the overlay"),
        span("think", "1s", min = "1ms", max = "1h", help = "The pause between two of them, on average"),
        count("copies", 1, min = 1, max = 16, help = "Each parcel goes over so many ways at once that have no node in common"),
        count("steady", 3, max = 1000000, help = "A node is done after so many epochs in which it changed nothing"),
        count("crashes", 1, max = 100, help = "How many times a node crashes for ten seconds, from the twentieth on"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        count("seconds", 60, min = 1, max = 10000000, help = "How long it goes on"),
    ],
    network = lambda p: latency(matrix = "planetlab.csv") + loss(p.loss) + (bandwidth(ACCESSES[0]) if p.metric == "bandwidth" else delay("0s")),
    topology = full(),
    faults = faults,
    check = ["links_lead_somewhere", "nobody_makes_up_links"],
    stop = lambda p: time_limit(seconds(p.seconds)),
)
