experiment(
    title = "pysyncobj",
    about = "Clients read and write registers that the unmodified pysyncobj replicates, under random faults.",
    protocol = python("syncobj.py"),
    parameters = [
        count("peers", 3, min = 2, max = 9, help = "Number of replicas"),
        count("batch_bytes", 65536, min = 32, max = 65536, help = "The library's appendEntriesBatchSizeBytes"),
    ],
    topology = full(),
    # The library runs over TCP. It does not store its term and vote, which rules out the kind "crash". An election takes
    # up to 1.4 s, so the faults last longer than for the Rust libraries.
    faults = [
        at("0s", sessions()),
        at("0s", nemesis("10s", kinds = ["partition", "pause", "loss", "delay", "clock"], settle = "2s")),
        at("0s", clients(3, "12s")),
    ],
)
