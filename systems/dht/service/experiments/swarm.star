# One peer has a file, the others want it. Blocks go from each to each, the rarest first, and whoever gives much gets
# much. How long it must take at least follows from the lines: the source sends every byte once, and all together send
# the file as often as it is wanted.

def mbit(n):
    return str(n) + "Mbit"

def faults(p):
    sources = list(range(1, 1 + p.holders))
    lines = [at("0s", link(sources, all_peers(), loss(p.loss) + upload(mbit(p.source))))]
    late = [at("5s", join(list(range(p.peers + 1 - p.late, p.peers + 1))))] if p.late > 0 else []
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(str(2 + 2 * n) + "s", crash(2 + n % (p.peers - 1))),
            at(str(5 + 2 * n) + "s", restart(2 + n % (p.peers - 1), disk = "kept")),
        ]
    ]
    return lines + late + crashes

experiment(
    title = "The swarm: a file for everybody",
    about = "One peer has a file and the others want it: each gives on what it has, block by block.",
    protocol = "swarm",
    parameters = [
        count("peers", 9, min = 2, max = 2000, help = "Number of peers"),
        count("holders", 1, min = 1, max = 2000, help = "The first so many have the file from the beginning"),
        count("kib", 8192, min = 0, max = 1048576, help = "Length of the file in KiB"),
        count("upload", 20, min = 1, max = 10000, help = "What a peer sends at most, in Mbit/s"),
        count("source", 20, min = 1, max = 10000, help = "What a peer sends at most that has the file from the beginning, in Mbit/s"),
        count("slots", 4, min = 1, max = 100, help = "How many others a peer serves at a time"),
        span("round", "10s", min = "1ms", max = "10m", help = "How often it chooses anew whom: those who give the most"),
        span("chance", "30s", min = "1ms", max = "10m", help = "How often it gives one of the others a chance"),
        count("selfish", 0, max = 2000, help = "So many take and do not give"),
        count("liars", 0, max = 2000, help = "The last so many send wrong blocks"),
        count("late", 0, max = 2000, help = "The last so many come only after five seconds"),
        count("crashes", 0, max = 1000, help = "How many times one of the others crashes for three seconds"),
        number("loss", 0.0, min = 0.0, max = 0.5, help = "Probability that a message is lost"),
        choice("flaw", "none", choices = ["none", "trusts-blocks"], help = "A known mistake: nobody looks whether blocks are right. Add a liar to see it found"),
    ],
    network = lambda p: latency(uniform = ("10ms", "30ms")) + loss(p.loss) + upload(mbit(p.upload)),
    topology = lambda p: full() if p.peers <= 100 else random_graph(20),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "3600s"),
)
