# Members post, grant, revoke and undo at random, under every policy of the community database. A cheater signs two
# messages with one global time, and sends forged ones. In the end all members have the same records and permissions.
# `bug` injects a known bug, which `rumormill explore` finds.

KINDS = ["full-cone", "restricted", "port-restricted", "symmetric"]

def nats(p):
    # Peer 1 is the bootstrap peer, and stays public.
    if p.nat == "none" or p.peers < 2:
        return []
    kinds = KINDS if p.nat == "mixed" else [p.nat]
    first = 1.0 / p.peers
    bounds = [first + (1.0 - first) * n / len(kinds) for n in range(len(kinds))] + [1.0]
    return [at("0s", nat(share(bounds[n], bounds[n + 1]), kind, timeout = p.step * 6)) for n, kind in enumerate(kinds)]

experiment(
    title = "Community database",
    about = "Members find each other by a random walk, and reconcile signed messages whose permissions are granted and revoked over time.",
    topic = "Broadcast",
    protocol = "community",
    parameters = [
        count("peers", 12, min = 1, help = "Number of peers"),
        count("communities", 2, min = 1, max = 3, help = "Number of communities; the k-th has every k-th peer"),
        count("authors", 6, min = 1, max = 100, help = "Members of each community that create messages"),
        count("actions", 8, min = 0, max = 100000, help = "Random actions of each author, one per step"),
        count("cheaters", 1, min = 0, max = 98, help = "Authors that sign twice and forge; the first two are always honest"),
        span("step", "500ms", min = "10ms", max = "1m", help = "Time between two steps of the walk; Dispersy's is 5s"),
        choice("sync", "ranges", choices = ["ranges", "bloom"], help = "Range-based set reconciliation, or Dispersy's Bloom filters"),
        choice("nat", "none", choices = ["none", "mixed"] + KINDS, help = "The NAT of every peer but the first; only in the simulator"),
        flag("puncturing", True, help = "An introduced peer opens its NAT for the walker"),
        span("churn", "0s", max = "10m", help = "How long peers keep leaving and returning"),
        span("nemesis", "0s", max = "1m", help = "How long a nemesis causes random faults"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        choice("bug", "none", choices = ["none", "no-reevaluation", "no-tie-break"], help = "A known bug to inject"),
    ],
    explore = {
        "peers": [4, 6], "communities": 1, "cheaters": [0, 1], "nemesis": "4s", "churn": "4s", "nat": "mixed",
        "sync": ["ranges", "ranges", "bloom"],
    },
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    faults = lambda p: nats(p) + [at("0s", nemesis(p.nemesis, settle = "0s"))],
    churn = lambda p: churn(up = p.step * 10, down = p.step * 2, until = p.churn) if p.churn != "0s" else None,
    stop = lambda p: targets_met(within = p.step * (200 + p.actions) + p.churn + p.nemesis),
)
