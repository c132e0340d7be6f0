# Peers know of each other, and notice who is gone. Some crash for good, one crashes and comes back, one leaves and
# says so. Now and then a few are slow: what they send and hear is late, for their timers it is not. They take others
# for failed, and others them. Without lha_probe, lha_suspicion and buddy this is SWIM as it was published, with them
# it has Lifeguard.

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
    title = "SWIM: who is up?",
    about = "Each peer pings another one now and then, and news rides along: crashes are noticed by all, whoever comes back or leaves too.",
    protocol = "swim",
    parameters = [
        count("peers", 24, min = 16, max = 2000, help = "Number of peers"),
        count("gone", 2, max = 8, help = "How many of the last peers crash for good"),
        count("slow", 2, max = 8, help = "How many peers are slow for six seconds, three times"),
        span("slow_by", "1500ms", min = "1ms", max = "1m", help = "How late what they send and hear arrives then"),
        choice("detector", "probes", choices = ["probes", "heartbeats"], help = "How a peer finds out that another one does not answer: SWIM's pings, or heartbeats and phi accrual"),
        span("period", "1s", min = "10ms", max = "10m", help = "The protocol period: how often a peer pings, or sends heartbeats"),
        span("ping_timeout", "300ms", min = "1ms", max = "5m", help = "How long a ping may go unanswered before others ping too; at most half the period"),
        count("indirect", 3, max = 16, help = "How many others these are"),
        flag("suspicion", True, help = "May a peer refute that it failed?"),
        count("suspicion_factor", 3, min = 1, max = 100, help = "Periods that it has for that, for each doubling of peers"),
        flag("lha_probe", True, help = "Lifeguard: a peer that hears nothing waits longer for others"),
        flag("lha_suspicion", True, help = "Lifeguard: the more peers suspect one, the less time it has; it begins with six times as much"),
        flag("buddy", True, help = "Lifeguard: a suspected peer is the first to hear of it"),
        number("threshold", 8.0, min = 1.0, max = 16.0, help = "With heartbeats: from this phi on a peer is suspected"),
        span("settle", "15s", max = "10m", help = "A peer is done when it has counted the right number of members for so long"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = faults,
    check = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"],
    stop = targets_met(within = "300s"),
)
