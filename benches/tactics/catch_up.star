# The program is in tests/cli/hosts/strikes.c.
experiment(
    title = "catch_up",
    protocol = servers(hosts(3, ["strikes", "catch-up", "{version}"])),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("50s", settle = "1s"))],
)
