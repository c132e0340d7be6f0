experiment(
    title = "A lease that is counted in ticks",
    protocol = servers(
        [
            hosts(["a", "b"], ["tick_lease", "{version}", "{host_number}", "{address:store}"], ready = 7000),
            host("store", ["tick_lease", "{version}"], ready = 7000),
            hosts(["c1", "c2", "c3"], ["tick_lease", "client", "{address:a}", "{address:b}"], client = True),
        ],
        workload = "register",
    ),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(3, "3s"))],
)
