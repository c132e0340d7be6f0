# The experiment behind `rumormill reproduce chord` and `rumormill reproduce kademlia`. Nodes start as an ideal ring and
# look up random keys, under simultaneous failures, malicious routing or churn.

SITES = 16

def between(one, other):
    apart = min((one - other) % SITES, (other - one) % SITES)
    return str(2 + 8 * apart) + "ms"

# Sites around the world: adjacent sites are 10 ms apart, the farthest 66 ms.
def world():
    names = ["site " + str(n) for n in range(SITES)]
    pairs = [(one, other) for one in range(SITES) for other in range(one, SITES)]
    return latency(regions = {(names[one], names[other]): between(one, other) for one, other in pairs}, jitter = 0.1)

experiment(
    title = "Lookups in a ring, measured",
    about = "Nodes look up the owners of random keys, under failures, malicious routing or churn.",
    protocol = "ring",
    parameters = [
        count("peers", 64, min = 2, max = 1000000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "Routing algorithm: Chord (successors and fingers) or Kademlia (k-buckets)"),
        choice("routing", "iterative", choices = ["iterative", "recursive"], help = "Chord: the origin queries each hop (iterative), or each hop forwards the lookup (recursive)"),
        count("virtual_nodes", 1, min = 1, max = 1024, help = "Virtual nodes per peer"),
        count("successors", 8, min = 1, max = 64, help = "Chord: length of the successor list"),
        count("proximity", 0, max = 64, help = "Chord: candidates measured for each finger (proximity neighbor selection); 0: off"),
        count("bucket", 20, min = 1, max = 64, help = "Kademlia: k, the size of a bucket and of a lookup's result"),
        count("alpha", 3, min = 1, max = 16, help = "Kademlia: concurrent requests per lookup path"),
        count("paths", 1, min = 1, max = 16, help = "Disjoint paths per lookup"),
        number("liars", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that misroute lookups to each other"),
        number("fail", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that crash permanently at 1 s"),
        count("lookups", 1, min = 0, max = 100000, help = "Random keys that each node looks up"),
        span("load_after", "2s", min = "1ms", max = "1h", help = "Time at which the lookups start"),
        span("think", "1s", min = "1ms", max = "10h", help = "Mean think time between a node's lookups"),
        span("stabilize_every", "10h", min = "1ms", max = "10h", help = "Mean interval between stabilization rounds"),
        count("refresh", 1, min = 1, max = 256, help = "Fingers refreshed in each round"),
        span("timeout", "500ms", min = "1ms", max = "1m", help = "Response timeout"),
        count("tries", 1, min = 1, max = 100, help = "Attempts before a node is declared dead"),
        number("rate", 0.0, min = 0.0, max = 10.0, help = "Churn: failures per second, and as many rejoins"),
        flag("sites", False, help = "Place the nodes at 16 sites with different latencies"),
    ],
    network = lambda p: world() if p.sites else latency(uniform = ("5ms", "50ms")),
    topology = random_graph(8),
    faults = lambda p: [at("1s", crash(share(0, p.fail)))] if p.fail > 0 else [],
    churn = lambda p: churn(up = str(int(p.peers / p.rate)) + "s", down = "1m", until = "24h") if p.rate > 0 else None,
    stop = time_limit("60s"),
    check = [],
)
