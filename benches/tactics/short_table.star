HOSTS = hosts(3, ["short_table", "{version}"], environment = {"HOST_NUMBER": "{host_number}"})

experiment(
    title = "short_table",
    protocol = servers(HOSTS, damaged_files = True),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", settle = "300ms"))],
)
