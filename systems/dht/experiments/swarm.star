# One peer seeds a file, and the others download it as in BitTorrent: rarest block first, with tit-for-tat unchoking.
# Upload bandwidth bounds the distribution time: the seeder sends every byte at least once, and all peers together send
# one copy per downloader.

def mbit(n):
    return str(n) + "Mbit"

def faults(p):
    sources = list(range(1, 1 + p.seeders))
    uplinks = [at("0s", link(sources, all_peers(), loss(p.loss) + upload(mbit(p.source))))]
    late = [at("5s", join(list(range(p.peers + 1 - p.late, p.peers + 1))))] if p.late > 0 else []
    crashes = [
        fault
        for n in range(p.crashes)
        for fault in [
            at(str(2 + 2 * n) + "s", crash(2 + n % (p.peers - 1))),
            at(str(5 + 2 * n) + "s", restart(2 + n % (p.peers - 1), disk = "kept")),
        ]
    ]
    return uplinks + late + crashes

experiment(
    title = "Swarm: file distribution",
    about = "One peer seeds a file, and the others exchange its blocks as in BitTorrent.",
    topic = "Distributed hash table",
    protocol = "swarm",
    parameters = [
        count("peers", 9, min = 2, max = 2000, help = "Number of peers"),
        count("seeders", 1, min = 1, max = 2000, help = "Number of peers that start with the file"),
        count("kib", 8192, min = 0, max = 1048576, help = "Size of the file in KiB"),
        count("upload", 20, min = 1, max = 10000, help = "Upload bandwidth of a downloader, in Mbit/s"),
        count("source", 20, min = 1, max = 10000, help = "Upload bandwidth of a seeder, in Mbit/s"),
        count("slots", 4, min = 1, max = 100, help = "Upload slots: peers that are unchoked at a time"),
        span("rechoke_every", "10s", min = "1ms", max = "10m", help = "Interval at which a peer unchokes those that upload the most to it"),
        span("optimistic_unchoke_every", "30s", min = "1ms", max = "10m", help = "Interval between optimistic unchokes"),
        count("free_riders", 0, max = 2000, help = "Number of peers that download but never upload"),
        count("liars", 0, max = 2000, help = "Number of peers that send corrupt blocks"),
        count("late", 0, max = 2000, help = "Number of peers that join after 5 s"),
        count("crashes", 0, max = 1000, help = "How many times a downloader crashes for three seconds"),
        number("loss", 0.0, min = 0.0, max = 0.5, help = "Probability that a message is lost"),
        choice("bug", "none", choices = ["none", "trusts-blocks"], help = "A known bug to inject: block hashes are not verified; set liars to expose it"),
    ],
    network = lambda p: latency(uniform = ("10ms", "30ms")) + loss(p.loss) + upload(mbit(p.upload)),
    topology = lambda p: full() if p.peers <= 100 else random_graph(20),
    faults = faults,
    check = all_properties(),
    stop = targets_met(within = "3600s"),
)
