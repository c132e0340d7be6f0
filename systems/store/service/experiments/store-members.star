# Servers come and go while clients go on. Three of them found the store; two more stand by. Each newcomer takes a
# copy of the state while the others go on; whoever leaves hands over what it holds; and one that is dead is put out.
# The Replicas tab shows the timestamps: a newcomer's lines fill up, a leaver's end.

experiment(
    title = "Servers come and go",
    about = "Two servers join a store, one leaves, one dies and is evicted, while clients read and write; no promise is broken.",
    protocol = "store",
    parameters = [
        count("peers", 7, min = 7, max = 100, help = "Number of peers: the founding servers, then the front ends, then the servers that stand by"),
        count("replicas", 3, min = 3, max = 64, help = "Servers that found the store"),
        count("spares", 2, max = 64, help = "Servers that stand by: the last peers"),
        text("changes", "add 6 at 3s, remove 1 at 6s, add 7 at 9s, evict 2 at 13s", help = "Who comes and goes, and when: one after the other"),
        count("clients", 3, max = 1000, help = "Clients at each front end"),
        count("calls", 150, max = 100000, help = "Calls of each client"),
        number("updates", 0.5, min = 0.0, max = 1.0, help = "Share of updates among the calls"),
        number("forced", 0.2, min = 0.0, max = 1.0, help = "Share of the updates that are in one order with each other everywhere"),
        number("immediate", 0.05, min = 0.0, max = 1.0, help = "Share of the calls that are in one order with everything: all servers stop for them"),
        count("keys", 8, min = 1, max = 100000, help = "Keys that the clients use"),
        span("think", "80ms", max = "10m", help = "Pause of a client between two calls, on average"),
        count("roam_after", 15, max = 100000, help = "A client moves to another front end after so many calls; 0: never"),
        span("gossip_every", "300ms", min = "1ms", max = "10m", help = "How often servers tell each other what is new, on average"),
        choice("ack", "f+1", choices = ["fsync", "f+1"], help = "When an update is answered: with fsync, what only the evicted server held is lost"),
        number("loss", 0.02, min = 0.0, max = 0.9, help = "Probability that a message is lost"),
        span("delta", "20s", min = "5s", max = "10m", help = "Copies of a call that are older are refused, so that calls may be forgotten; and how long a client tries"),
        span("council_timeout", "500ms", min = "50ms", max = "1m", help = "How long servers wait for the primary, at least, before they elect another one"),
        span("founding", "2s", min = "500ms", max = "10m", help = "A server that boots with an empty disk before this moment founds the store; later, it has lost its disk"),
    ],
    network = lambda p: latency(uniform = ("5ms", "50ms")) + loss(p.loss),
    topology = full(),
    faults = [at("12s", crash(peers(2)))],
    check = all_properties(),
    stop = targets_met(within = "180s"),
)
