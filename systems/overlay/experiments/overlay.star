# Fifty nodes at sites around the world, each with links to a few others. Each node selfishly chooses the links that
# minimize its delay to all nodes, given the links of the others. Compare `--policy random`, `regular`, `closest` and
# `mesh`. Send a peer the request `explain` to see why it chose its links, or `send 7 hello` to route a packet over the
# overlay. EGOIST's own timing is `--epoch 60s --heartbeat-every 20s --response-timeout 3s`; the defaults are up to
# twenty times faster.

def seconds(n):
    return str(n) + "s"

# For the bandwidth metric: access bandwidths, assigned to peers in turn. A link has the lower one of its two ends.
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
    title = "Selfish overlay",
    about = "Nodes selfishly choose a few neighbors, forward each other's packets, and rewire when a node fails.",
    topic = "Overlay routing",
    protocol = "overlay",
    parameters = [
        count("peers", 50, min = 2, max = 2000, help = "Number of peers; more than 50 share the sites"),
        choice("policy", "best-response", choices = ["best-response", "min-max", "variable", "random", "regular", "closest", "mesh", "coverage"], help = "Neighbor selection policy"),
        count("degree", 3, min = 1, max = 1000, help = "Maximum number of links per node"),
        number("epsilon", 0.1, min = 0.0, max = 10.0, help = "A node rewires only if that reduces its cost by more than this fraction"),
        count("donated", 0, max = 64, help = "Links that each node donates to cycles through all nodes (HybridBR); an even number"),
        count("sample", 0, max = 10000, help = "Number of candidates that a node samples when it chooses; 0: all"),
        choice("metric", "delay", choices = ["delay", "load", "bandwidth"], help = "Link cost metric"),
        expression("load", "100", variables = ["peerid"], help = "For the load metric: each node's load, in hundredths"),
        choice("measure", "pings", choices = ["pings", "coordinates"], help = "How delays are estimated: by pinging every node, or from network coordinates"),
        count("probes", 8, min = 1, max = 10000, help = "With coordinates: nodes pinged per epoch"),
        span("epoch", "3s", min = "100ms", max = "1h", help = "Interval between rewirings"),
        span("heartbeat_every", "1s", min = "100ms", max = "1h", help = "Interval between heartbeats to neighbors"),
        span("response_timeout", "1s", min = "10ms", max = "10m", help = "Time after which a node that has not responded counts as down"),
        flag("repairs_at_once", False, help = "Replace a lost link immediately instead of in the next epoch"),
        span("target", "150ms", min = "1ms", max = "1h", help = "For the variable policy: maximum delay to the farthest node"),
        count("hops", 2, min = 1, max = 64, help = "For the coverage policy: search radius in hops"),
        count("cheaters", 0, max = 2000, help = "Number of nodes that overstate the cost of their links"),
        number("exaggeration", 2.0, min = 0.01, max = 100.0, help = "Factor by which cheaters overstate it"),
        count("packets", 0, max = 1000000, help = "Packets that each node sends over the overlay"),
        span("think", "1s", min = "1ms", max = "1h", help = "Mean interval between a node's packets"),
        count("disjoint_paths", 1, min = 1, max = 16, help = "Number of node-disjoint paths over which each packet is sent"),
        count("steady", 3, max = 1000000, help = "A node is done after this many epochs without rewiring"),
        count("crashes", 1, max = 100, help = "How many times a node crashes for ten seconds, starting at 20 s"),
        number("loss", 0.0, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        count("seconds", 60, min = 1, max = 10000000, help = "Duration of the run, in seconds"),
    ],
    network = lambda p: latency(matrix = "planetlab.csv") + loss(p.loss) + (bandwidth(ACCESSES[0]) if p.metric == "bandwidth" else delay("0s")),
    topology = full(),
    faults = faults,
    check = ["links_lead_somewhere", "nobody_makes_up_links"],
    stop = lambda p: time_limit(seconds(p.seconds)),
)
