# Peers keep one replicated log. Peers crash, one loses its disk and rejoins as a new member, the network is partitioned,
# and messages are lost, duplicated and reordered. In the end all peers have all entries, in one order.
# `bug` injects a known bug, which `rumormill explore` finds.

def seconds(n):
    return str(n) + "s"

def faults(p):
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(seconds(2 + 2 * n), crash(random_peers(1, draw = n))),
            at(seconds(3 + 2 * n), restart(random_peers(1, draw = n), disk = "kept")),
        ]
    ]
    end = 2 + 2 * p.crashes
    lost = [at(seconds(end), crash(peers(1))), at(seconds(end + 1), restart(peers(1), disk = "lost"))] if p.lose_disk else []

    # "found" is the former name of "bootstrap". A request's text is part of the digest, so this file keeps it.
    bootstrap = [at("10ms", request(all_peers(), "found"))]

    # Raft survives the loss of a minority of the members' disks, once the initial members have stored the configuration.
    forgetful = [1] if (p.bootstrap_peers or p.peers) >= 3 else []
    random = [at("20ms", nemesis(p.nemesis, settle = "0s", lose_disks = forgetful, requests = ["campaign", "transfer to {peer}"]))]
    split = [at(seconds(end + 4), partition(halves())), at(seconds(end + 6), heal())]
    return bootstrap + crashes + lost + (split if p.nemesis == "0s" else random)

experiment(
    title = "Raft: a replicated log",
    about = "Peers submit entries to a replicated log, and the leader orders them. Committed entries survive crashes, a lost disk and a partition.",
    topic = "Consensus",
    protocol = "raft",
    parameters = [
        count("peers", 5, min = 1, max = 15, help = "Number of peers"),
        count("bootstrap_peers", 0, min = 0, max = 15, help = "Number of initial members; the other peers join later; 0: all"),
        expression("entries", "60", variables = ["peerid", "peers"], help = "Entries that each peer submits; may use peerid (1 to peers)"),
        span("create_every", "250ms", min = "1ms", max = "1m", help = "Interval between a peer's entries"),
        span("timeout", "300ms", min = "20ms", max = "1m", help = "Minimum election timeout"),
        count("crashes", 3, min = 0, max = 100, help = "How many times a random peer crashes for a second"),
        flag("lose_disk", True, help = "Peer 1 also crashes and loses its disk"),
        span("nemesis", "0s", max = "1m", help = "How long a nemesis causes random faults, instead of the partition"),
        count("compact_every", 50, min = 1, max = 100000, help = "Commands after which the log is compacted"),
        count("batch_bytes", 32768, min = 6, max = 60000, help = "Bytes of entries in one AppendEntries; 6 is one entry"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        choice("bug", "none", choices = [
            "none", "forgets-votes", "counts-old-terms", "reuses-incarnations", "compares-log-lengths", "counts-stale-votes",
            "commits-unchecked-entries", "always-truncates", "acknowledges-early", "overlaps-changes",
        ], help = "A known bug to inject"),
    ],
    explore = {
        "nemesis": "3s", "crashes": 0, "lose_disk": False, "entries": "3", "create_every": "500ms", "timeout": "120ms",
        "peers": [3, 3, 5], "bootstrap_peers": 3, "batch_bytes": [6, 32768], "compact_every": [3, 50],
    },
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss) + duplicate(0.01) + reorder(0.05, by = "100ms"),
    topology = full(),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "120s"),
)
