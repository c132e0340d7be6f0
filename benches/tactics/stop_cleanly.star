# The program is in tests/cli/hosts/strikes.c.
experiment(
    title = "stop_cleanly",
    protocol = servers([host("db", ["strikes", "stop-cleanly", "{version}"])], write_errors = True),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("1s", settle = "20ms"))],
)
