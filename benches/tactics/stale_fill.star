experiment(
    title = "A cache is filled with an old value",
    protocol = servers(
        [
            host("db", ["stale_fill", "{version}"], ready = 7000),
            hosts(["c1", "c2", "c3"], ["stale_fill", "client", "{address:db}"], client = True),
        ],
        workload = "register",
    ),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(3, "3s"))],
)
