# Membership changes under load. Three replicas bootstrap the store, and two are spares. A joining replica receives a
# snapshot while the others keep serving, a leaving one hands over its updates, and a dead one is evicted. The Replicas
# tab shows the vector clocks: a new replica's entries catch up, and those of a removed one are retired.

experiment(
    title = "Store: membership changes",
    about = "Two replicas join, one leaves, and one crashes and is evicted, while clients read and write. Every guarantee holds.",
    topic = "Replicated store",
    protocol = "store",
    parameters = [
        count("peers", 7, min = 7, max = 100, help = "Number of peers: first the initial replicas, then the front ends, then the spares"),
        count("replicas", 3, min = 3, max = 64, help = "Number of replicas that bootstrap the store"),
        count("spares", 2, max = 64, help = "Number of spares: the last peers"),
        text("changes", "add 6 at 3s, remove 1 at 6s, add 7 at 9s, evict 2 at 13s", help = "Membership changes and their times; they run one at a time"),
        count("clients", 3, max = 1000, help = "Clients per front end"),
        count("calls", 150, max = 100000, help = "Calls per client"),
        number("updates", 0.5, min = 0.0, max = 1.0, help = "Fraction of calls that are updates"),
        number("forced", 0.2, min = 0.0, max = 1.0, help = "Fraction of updates that are forced: totally ordered among themselves"),
        number("immediate", 0.05, min = 0.0, max = 1.0, help = "Fraction of calls that are immediate: linearizable, through a barrier of all replicas"),
        count("keys", 8, min = 1, max = 100000, help = "Number of keys that the clients use"),
        span("think", "80ms", max = "10m", help = "Mean think time between a client's calls"),
        count("migrate_after", 15, max = 100000, help = "Calls after which a client migrates to another front end; 0: never"),
        span("gossip_every", "300ms", min = "1ms", max = "10m", help = "Mean interval between gossip rounds"),
        choice("ack", "f+1", choices = ["fsync", "f+1"], help = "When an update is acknowledged; with fsync, updates that only the evicted replica held are lost"),
        number("loss", 0.02, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        span("delta", "20s", min = "5s", max = "10m", help = "Deduplication window: older retries of a call are rejected; also the clients' timeout"),
        span("election_timeout", "500ms", min = "50ms", max = "1m", help = "Minimum time without a primary before replicas elect a new one"),
        span("bootstrap_window", "2s", min = "500ms", max = "10m", help = "A replica that starts with an empty disk before this time on its clock bootstraps the store; later, it assumes that it lost its disk"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = [at("12s", crash(peers(2)))],
    check = all_properties(),
    stop = targets_met(within = "180s"),
)
