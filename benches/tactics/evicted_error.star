experiment(
    title = "A failed sync of an evicted segment",
    protocol = servers(
        [
            host("db", ["evicted_error", "{version}"], ready = 7000, restart = "on-failure"),
            hosts(["c1", "c2", "c3"], ["evicted_error", "client", "{address:db}"], client = True),
        ],
        workload = "set",
        write_errors = True,
    ),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(3, "3s"))],
)
