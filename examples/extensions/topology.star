# The root crashes and stays down, and then the overlay changes its shape.

SHAPES = ["ring", "chord", "grid", "tree", "star"]

experiment(
    title = "Self-repairing overlays",
    about = "Peers keep an overlay and a spanning tree. The root crashes, the overlay changes its shape, and both are repaired.",
    topic = "Overlay routing",
    protocol = "topology",
    parameters = [
        count("peers", 12, min = 2, max = 100, help = "Number of peers"),
        choice("shape", "ring", choices = SHAPES, help = "The overlay at the start"),
        choice("switch_to", "grid", choices = ["none"] + SHAPES, help = "The overlay after three seconds"),
        flag("crash_root", True, help = "Peer 1 crashes after one and a half seconds"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = ["none", "counts-to-infinity"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": [4, 7], "switch_to": SHAPES},
    network = latency(uniform = ("5ms", "30ms")),
    topology = full(),
    faults = lambda p: (
        [at("0s", nemesis(p.nemesis, peers = list(range(2, p.peers + 1))))] +
        ([at("1500ms", crash(1))] if p.crash_root else []) +
        ([at("3s", request(2, p.switch_to))] if p.switch_to != "none" else [])
    ),
    stop = lambda p: time_limit(p.nemesis + (str(4500 + 100 * p.peers) + "ms")),
)
