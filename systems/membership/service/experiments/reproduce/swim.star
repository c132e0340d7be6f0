# The experiment behind `rumormill reproduce swim`. Peers crash one at a time and restart after the crash is detected,
# or some peers are periodically slow: their messages are delayed, but their timers are not.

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
    about = "Peers maintain a membership list. The run measures detection times, and false positives caused by slow members.",
    protocol = "swim",
    parameters = [
        count("peers", 32, min = 8, max = 2000, help = "Number of peers"),
        count("crashes", 0, max = 1000, help = "How many times a peer crashes for 13 seconds, every 14.3 seconds"),
        count("slow", 0, max = 100, help = "Number of slow peers"),
        count("cycles", 8, max = 1000, help = "Number of 32 s cycles; peers are slow for 16 s of each"),
        span("slow_by", "8s", min = "1ms", max = "1m", help = "Delay of all messages to and from a slow peer"),
        flag("suspicion", True, help = "Suspect a peer before declaring it failed, so that it can refute"),
        count("suspicion_factor", 3, min = 1, max = 100, help = "Suspicion timeout in protocol periods, per doubling of the number of peers"),
        flag("lha_probe", False, help = "Lifeguard: a peer that misses acks lengthens its probe timeouts"),
        flag("lha_suspicion", False, help = "Lifeguard: the suspicion timeout starts six times longer and shrinks with each confirmation"),
        flag("buddy", False, help = "Lifeguard: a ping to a suspected peer tells it of the suspicion"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    stop = time_limit("300s"),
    faults = faults,
    check = [],
)
