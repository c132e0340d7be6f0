experiment(
    title = "pysyncobj in figure 8 of the Raft paper",
    about = "Aimed faults make a leader commit an entry of an older term, which the next leader lacks.",
    protocol = python("syncobj.py"),
    parameters = [
        count("peers", 3, min = 3, max = 3, help = "Number of replicas"),
        count("batch_bytes", 32, min = 32, max = 65536, help = "The library's appendEntriesBatchSizeBytes"),
    ],
    network = latency(constant = "5ms"),
    topology = full(),
    allow = ["no-clients"],
    # A clock that jumps ahead starts an election. The steps are too short for any other election to begin.
    faults = [
        at("0s", sessions(timeout = "1ms")),
        # Peer 1 leads in term 1, and is deposed before it sends its new entries.
        at("10ms", clock(1, offset = "2s")),
    ] + [at("90ms", request(1, "write [0, %d]" % value)) for value in range(4)] + [
        # Peer 3 leads in term 2, and its first entry reaches no other peer.
        at("110ms", drop(messages(3, kind = "append_entries"), during = "200ms")),
        at("110ms", clock(3, offset = "2s")),
        # Peer 1 leads in term 3. Peer 2 rejects its first message, and then gets only the first batch of old entries.
        at("210ms", drop(messages(1, 3, kind = "append_entries"), during = "1s")),
        at("210ms", clock(1, offset = "4s")),
        at("300ms", link(1, 2, bandwidth("100kbit"))),
        at("300ms", drop_in_flight()),
        at("437ms", cut(1, 2)),
        # Peer 3 leads in term 4, because its last entry has a higher term than that of peer 2.
        at("510ms", clock(3, offset = "4s")),
        at("700ms", wait()),
    ],
)
