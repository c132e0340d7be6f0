# What `rumormill reproduce chord` and `rumormill reproduce kademlia` run, with many values. Nodes begin as an ideal ring
# and look random keys up; some fail at once, some lie, or some come and go all the time.

SITES = 16

def between(one, other):
    apart = min((one - other) % SITES, (other - one) % SITES)
    return str(2 + 8 * apart) + "ms"

# Sites around the world: the next one is 10 ms away, the farthest 66 ms.
def world():
    names = ["site " + str(n) for n in range(SITES)]
    pairs = [(one, other) for one in range(SITES) for other in range(one, SITES)]
    return latency(regions = {(names[one], names[other]): between(one, other) for one, other in pairs}, jitter = 0.1)

experiment(
    title = "Lookups in a ring, measured",
    about = "Nodes look up who owns random keys, while others fail, lie, or come and go.",
    protocol = "ring",
    parameters = [
        count("peers", 64, min = 2, max = 1000000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "How nodes know each other"),
        choice("routing", "iterative", choices = ["iterative", "recursive"], help = "Does who looks up ask each node itself, or does each hand the lookup on?"),
        count("places", 1, min = 1, max = 1024, help = "Places of each peer on the circle"),
        count("successors", 8, min = 1, max = 64, help = "Nodes after it that each node knows"),
        count("proximity", 0, max = 64, help = "Nodes that are measured for each finger, to take one that answers soon"),
        count("bucket", 20, min = 1, max = 64, help = "Kademlia: nodes in a bucket, and nodes that a lookup finds"),
        count("alpha", 3, min = 1, max = 16, help = "Kademlia: nodes that each path asks at the same time"),
        count("paths", 1, min = 1, max = 16, help = "Paths of a lookup that have no node in common"),
        number("liars", 0.0, min = 0.0, max = 0.9, help = "Share of the nodes that name only each other"),
        number("fail", 0.0, min = 0.0, max = 0.9, help = "Share of the nodes that fail at once, for good, after a second"),
        count("lookups", 1, min = 0, max = 100000, help = "Random keys that each node looks up"),
        span("load_after", "2s", min = "1ms", max = "1h", help = "When it begins with that"),
        span("think", "1s", min = "1ms", max = "10h", help = "Pause between two lookups of a node, on average"),
        span("stabilize_every", "10h", min = "1ms", max = "10h", help = "How often a node looks after its successors and one finger, on average"),
        count("refresh", 1, min = 1, max = 256, help = "Fingers that it looks after each time"),
        span("timeout", "500ms", min = "1ms", max = "1m", help = "How long it waits for an answer"),
        count("tries", 1, min = 1, max = 100, help = "How often it asks before it takes a node for dead"),
        number("rate", 0.0, min = 0.0, max = 10.0, help = "Nodes that fail in a second, and as many that come back"),
        flag("sites", False, help = "Are the nodes at sites, some near to each other and some far?"),
    ],
    network = lambda p: world() if p.sites else latency(uniform = ("5ms", "50ms")),
    topology = random_graph(8),
    faults = lambda p: [at("1s", crash(share(0, p.fail)))] if p.fail > 0 else [],
    churn = lambda p: churn(up = str(int(p.peers / p.rate)) + "s", down = "1m", until = "24h") if p.rate > 0 else None,
    stop = time_limit("60s"),
    check = [],
)
