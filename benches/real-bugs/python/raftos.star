experiment(
    title = "raftos",
    about = "The leader of the unmodified raftos appends values, under random faults.",
    protocol = python("on_raftos.py"),
    parameters = [count("peers", 3, min = 3, max = 9, help = "Number of replicas")],
    topology = full(),
    # The first election begins after 1.5 to 4.5 s.
    faults = [at("0s", nemesis("10s", kinds = ["partition", "pause", "loss", "delay", "duplicate", "clock"], settle = "1s"))],
)
