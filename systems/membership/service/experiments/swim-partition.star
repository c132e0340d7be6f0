# A partition lasts longer than the suspicion timeout, so each half declares the other dead. After the partition heals,
# a peer reconnects to a lost member, the two exchange their membership tables, and every member refutes its failure.

experiment(
    title = "SWIM: partition recovery",
    about = "During a partition, the two halves declare each other dead. After it heals, peers reconnect and the group merges.",
    topic = "Membership",
    protocol = "swim",
    parameters = [
        count("peers", 20, min = 2, max = 2000, help = "Number of peers"),
        count("split_for", 40, min = 1, max = 480, help = "Duration of the partition, in seconds"),
        span("period", "1s", min = "10ms", max = "10m", help = "Protocol period: the interval between a peer's probes"),
        span("reconnect_every", "10s", max = "10m", help = "Mean interval between attempts to reconnect to a failed peer; 0s: never"),
        span("sync_every", "30s", max = "10m", help = "Mean interval between full state exchanges; 0s: never"),
        span("remember", "10m", min = "1s", max = "1h", help = "How long failed peers are remembered for reconnection"),
        choice("detector", "probes", choices = ["probes", "heartbeats"], help = "Failure detector: SWIM's probes, or heartbeats with phi accrual"),
        span("settle", "60s", max = "10m", help = "A peer is done when its membership has been complete for this long"),
        number("loss", 0.01, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = lambda p: [at("10s", partition(halves())), at(str(10 + p.split_for) + "s", heal())],
    check = ["crashes_are_noticed", "members_are_known", "nobody_speaks_for_others", "lists_agree"],
    stop = targets_met(within = "600s"),
)
