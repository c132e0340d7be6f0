experiment(
    title = "Two requests count from the same number",
    protocol = servers(
        [
            host("db", ["split_update", "{version}"], ready = 7000),
            hosts(["c1", "c2", "c3", "c4"], ["split_update", "client", "{address:db}"], client = True),
        ],
        workload = "counter",
    ),
    parameters = [choice("version", "broken", choices = ["broken", "logging", "correct"])],
    faults = [at("0s", clients(4, "500ms"))],
)
