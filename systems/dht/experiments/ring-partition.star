# A partition lasts longer than the failure timeout, so each half forms its own ring and claims all keys. After the
# partition heals, nodes contact former members, and the two rings merge.

experiment(
    title = "Ring: partition recovery",
    about = "During a partition, each half forms its own ring. After it heals, the two rings merge.",
    topic = "Distributed hash table",
    protocol = "ring",
    parameters = [
        count("peers", 20, min = 2, max = 2000, help = "Number of peers"),
        choice("overlay", "chord", choices = ["chord", "kademlia"], help = "Routing algorithm: Chord (successors and fingers) or Kademlia (k-buckets)"),
        count("successors", 4, min = 1, max = 64, help = "Chord: length of the successor list"),
        count("split_for", 20, min = 1, max = 400, help = "Duration of the partition, in seconds"),
        count("lookups", 60, min = 0, max = 100000, help = "Random keys that each node looks up; during the partition, the halves find different owners"),
        span("think", "1s", min = "1ms", max = "10m", help = "Mean think time between a node's lookups"),
        span("stabilize_every", "500ms", min = "1ms", max = "10m", help = "Mean interval between stabilization rounds, each of which also refreshes one finger or bucket"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    faults = lambda p: [at("5s", partition(halves())), at(str(5 + p.split_for) + "s", heal())],
    check = ["ring_is_ideal"],
    stop = targets_met(within = "600s"),
)
