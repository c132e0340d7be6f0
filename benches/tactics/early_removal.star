HOSTS = hosts(1, ["early_removal", "{version}"], environment = {"HOST_NUMBER": "{host_number}"})

experiment(
    title = "early_removal",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", settle = "300ms"))],
)
