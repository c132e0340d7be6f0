HOSTS = hosts(1, ["long_backup", "{version}"], environment = {"HOST_NUMBER": "{host_number}"})

experiment(
    title = "long_backup",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", settle = "300ms"))],
)
