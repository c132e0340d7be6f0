# What `rumormill reproduce swim` runs, with many values. One peer after the other crashes and comes back once that is
# known; or some are slow again and again: what they send and hear is late, for their timers it is not.

def millis(n):
    return str(n) + "ms"

def faults(p):
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(millis(40000 + 14300 * n), crash(2 + n % (p.peers - 1))),
            at(millis(40000 + 14300 * n + 13000), restart(2 + n % (p.peers - 1), disk = "kept")),
        ]
    ]
    few = list(range(1, 1 + p.slow))
    late = [
        fault
        for n in range(p.cycles if p.slow > 0 else 0)
        for fault in [
            at(millis(30000 + 32000 * n), link(few, all_peers(), delay(p.slow_by))),
            at(millis(30000 + 32000 * n), link(all_peers(), few, delay(p.slow_by))),
            at(millis(46000 + 32000 * n), heal()),
        ]
    ]
    return crashes + late

experiment(
    title = "SWIM, measured",
    about = "Peers keep a list of members; crashes are noticed, slow members are taken for failed or not.",
    protocol = "swim",
    parameters = [
        count("peers", 32, min = 8, max = 2000, help = "Number of peers"),
        count("crashes", 0, max = 1000, help = "How many times a peer crashes for 13 seconds, every 14.3 seconds"),
        count("slow", 0, max = 100, help = "How many peers are slow"),
        count("cycles", 8, max = 1000, help = "How many times these are slow, for 16 of 32 seconds"),
        span("slow_by", "8s", min = "1ms", max = "1m", help = "How late what they send and hear arrives then"),
        flag("suspicion", True, help = "May a peer refute that it failed?"),
        count("suspicion_factor", 3, min = 1, max = 100, help = "Periods that it has for that, for each doubling of peers"),
        flag("lha_probe", False, help = "Lifeguard: a peer that hears nothing waits longer for others"),
        flag("lha_suspicion", False, help = "Lifeguard: the more peers suspect one, the less time it has; it begins with six times as much"),
        flag("buddy", False, help = "Lifeguard: a suspected peer is the first to hear of it"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    stop = time_limit("300s"),
    faults = faults,
    check = [],
)
