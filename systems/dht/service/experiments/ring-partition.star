# A ring is split in two, longer than nodes have patience: each half closes a circle of its own, and both answer for all
# keys. When the network is whole again, nodes look around by way of others whom they knew before, and the two circles
# become one.

experiment(
    title = "The ring: two halves become one",
    about = "While the network is split, each half closes a circle of its own. Then nodes of one meet nodes of the other, and both circles become one.",
    protocol = "ring",
    parameters = [
        count("peers", 20, min = 2, max = 2000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "How nodes know each other: Chord's successors and fingers, or Kademlia's buckets"),
        count("successors", 4, min = 1, max = 64, help = "Chord: nodes after it that each node knows"),
        count("split_for", 20, min = 1, max = 400, help = "For how many seconds the network is split"),
        count("lookups", 60, min = 0, max = 100000, help = "Random keys that each node looks up; while the network is split, the halves find different owners"),
        span("think", "1s", min = "1ms", max = "10m", help = "Pause between two lookups of a node, on average"),
        span("stabilize_every", "500ms", min = "1ms", max = "10m", help = "How often a node looks after its successors and one finger or bucket, on average"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    faults = lambda p: [at("5s", partition(halves())), at(str(5 + p.split_for) + "s", heal())],
    check = ["ring_is_ideal"],
    stop = targets_met(within = "600s"),
)
