experiment(
    title = "A close drops a record lock",
    protocol = servers(
        [
            host("db", ["dropped_lock", "{version}"], ready = 7000),
            hosts(["c1", "c2", "c3"], ["dropped_lock", "client", "{address:db}"], client = True),
        ],
        workload = "set",
    ),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(3, "3s"))],
)
