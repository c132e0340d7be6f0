# Three servers hold the same data; clients read and write at two front ends, and now and then a client moves to
# the other one. Servers tell each other what is new by gossip, so a write is at one of them first and at the
# others later; but no client ever sees less than it has seen, wherever it asks. Some updates are forced: the servers
# elect a primary, which puts them into one order. Some calls are immediate: for those, all servers stop for a moment.
#
# To see it by hand: give peer 4 the request "set x 5" and then peer 5 "get x"; or peer 1 "offline", and "online".

experiment(
    title = "Replicated store",
    about = "Servers answer by themselves and gossip; what every client sees is judged: causal order, one order of forced updates, linearizable immediate calls, exactly once, convergence.",
    protocol = "store",
    parameters = [
        count("peers", 5, min = 2, max = 100, help = "Number of peers: the servers first, then the front ends"),
        count("replicas", 3, min = 1, max = 64, help = "Servers that hold the data; the other peers are front ends"),
        count("clients", 3, max = 1000, help = "Clients at each front end"),
        count("calls", 60, max = 100000, help = "Calls of each client"),
        number("updates", 0.5, min = 0.0, max = 1.0, help = "Share of updates among the calls"),
        number("forced", 0.1, min = 0.0, max = 1.0, help = "Share of the updates that are in one order with each other everywhere"),
        number("immediate", 0.05, min = 0.0, max = 1.0, help = "Share of the calls that are in one order with everything: all servers stop for them"),
        count("keys", 8, min = 1, max = 100000, help = "Keys that the clients use"),
        span("think", "100ms", max = "10m", help = "Pause of a client between two calls, on average"),
        count("roam_after", 15, max = 100000, help = "A client moves to another front end after so many calls; 0: never"),
        span("gossip_every", "300ms", min = "1ms", max = "10m", help = "How often servers tell each other what is new, on average"),
        choice("ack", "fsync", choices = ["memory", "fsync", "f+1"], help = "When an update is answered: in memory, on disk, or on the disks of f+1 servers"),
        count("f", 1, min = 1, max = 63, help = "With f+1: how many servers may be lost for ever"),
        number("overload", 0.0, min = 0.0, max = 1.0, help = "Share of calls that a server refuses because it has too much to do"),
        span("delta", "10s", min = "100ms", max = "10m", help = "Copies of a call that are older are refused, so that calls may be forgotten"),
        span("council_timeout", "1s", min = "50ms", max = "1m", help = "How long servers wait for the primary, at least, before they elect another one"),
        choice("flaw", "none", choices = ["none", "no-prev", "no-call-table", "answers-replica-timestamp", "duplicate-not-merged", "delta-too-short", "reused-incarnation", "callers-time"], help = "A known mistake, to see which promise it breaks"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    check = all_properties(),
    stop = targets_met(within = "120s"),
)
