# All peers crash at once, and the bank continues from its last snapshot. The protocol needs a complete graph.

experiment(
    title = "Chandy-Lamport snapshots",
    about = "A bank is recorded while money is in flight. After all peers crash, the whole network is restored from the last snapshot.",
    topic = "Time and order",
    protocol = "snapshot",
    parameters = [
        count("peers", 4, min = 2, max = 100, help = "Number of peers, each with a balance of 100"),
        count("snapshots", 4, min = 1, max = 100, help = "The run ends after this many complete snapshots"),
        flag("crash", True, help = "All peers crash after 1.3 seconds"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = ["none", "ignores-channels"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": [2, 3, 4], "crash": False},
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    faults = lambda p: [at("0s", nemesis(p.nemesis, settle = "0s", requests = ["restore"]))] + (
        [at("1300ms", crash(all_peers())), at("1600ms", restart(all_peers()))] if p.crash else []
    ),
    stop = targets_met(within = "2m"),
)
