experiment(
    title = "A watermark that is taken after the sync",
    protocol = servers(
        [
            hosts(["a", "b", "c"], ["late_watermark", "{version}", "{host_number}", "{address:a}", "{address:b}", "{address:c}"], ready = 7000),
            hosts(["c1", "c2", "c3"], ["late_watermark", "client", "{address:a}", "{address:b}", "{address:c}"], client = True),
        ],
        workload = "set",
    ),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(3, "3s"))],
)
