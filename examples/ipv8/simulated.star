experiment(
    title = "A flood on pyipv8, simulated",
    about = "Five hosts of an unmodified IPv8 community find each other, and flood signed messages under random faults.",
    protocol = python("simulated.py"),
    parameters = [count("peers", 5, min = 2, max = 50, help = "Number of hosts")],
    topology = full(),
    faults = [at("0s", nemesis("2s")), at("10s", wait())],
)
