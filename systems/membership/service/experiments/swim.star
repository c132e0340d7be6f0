# Peers maintain a membership list and detect failures. Some crash permanently, one crashes and restarts, and one leaves
# gracefully. A few are periodically slow: their messages are delayed, but their timers are not, which causes false
# positives. With lha_probe, lha_suspicion and buddy off this is SWIM as published; with them it is Lifeguard.

def seconds(n):
    return str(n) + "s"

def faults(p):
    crashes = [at(seconds(10 + 4 * n), crash(p.peers - n)) for n in range(p.gone)]
    back = [at("12s", crash(3)), at("40s", restart(3, disk = "kept"))]
    left = [at("20s", request(4, "leave")), at("45s", request(4, "join"))]
    few = list(range(5, 5 + p.slow))
    late = [
        fault
        for n in range(3)
        for fault in [
            at(seconds(16 + 12 * n), link(few, all_peers(), delay(p.slow_by))),
            at(seconds(16 + 12 * n), link(all_peers(), few, delay(p.slow_by))),
            at(seconds(22 + 12 * n), heal()),
        ]
    ] if p.slow > 0 else []
    return crashes + back + left + late

experiment(
    title = "SWIM: failure detection",
    about = "Each peer probes one other per period and piggybacks membership updates, so all peers learn of crashes, restarts and leaves.",
    topic = "Membership",
    protocol = "swim",
    parameters = [
        count("peers", 24, min = 16, max = 2000, help = "Number of peers"),
        count("gone", 2, max = 8, help = "Number of peers that crash permanently"),
        count("slow", 2, max = 8, help = "Number of peers that are slow for six seconds, three times"),
        span("slow_by", "1500ms", min = "1ms", max = "1m", help = "Delay of all messages to and from a slow peer"),
        choice("detector", "probes", choices = ["probes", "heartbeats"], help = "Failure detector: SWIM's probes, or heartbeats with phi accrual"),
        span("period", "1s", min = "10ms", max = "10m", help = "Protocol period: the interval between a peer's probes or heartbeats"),
        span("ping_timeout", "300ms", min = "1ms", max = "5m", help = "Timeout of a direct ping, after which others probe indirectly; at most half the period"),
        count("indirect", 3, max = 16, help = "Number of peers that probe indirectly"),
        flag("suspicion", True, help = "Suspect a peer before declaring it failed, so that it can refute"),
        count("suspicion_factor", 3, min = 1, max = 100, help = "Suspicion timeout in protocol periods, per doubling of the number of peers"),
        flag("lha_probe", True, help = "Lifeguard: a peer that misses acks lengthens its probe timeouts"),
        flag("lha_suspicion", True, help = "Lifeguard: the suspicion timeout starts six times longer and shrinks with each confirmation"),
        flag("buddy", True, help = "Lifeguard: a ping to a suspected peer tells it of the suspicion"),
        number("threshold", 8.0, min = 1.0, max = 16.0, help = "With heartbeats: the phi at which a peer is suspected"),
        span("settle", "15s", max = "10m", help = "A peer is done when its member count has been correct for this long"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = faults,
    check = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"],
    stop = targets_met(within = "300s"),
)
