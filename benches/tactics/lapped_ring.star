HOSTS = hosts(1, ["lapped_ring", "{version}"], environment = {"HOST_NUMBER": "{host_number}"})

experiment(
    title = "lapped_ring",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", settle = "300ms"))],
)
