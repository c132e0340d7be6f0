experiment(
    title = "An election in Python",
    protocol = python("election.py"),
    parameters = [count("peers", 3), count("timeout", 1, help = "Seconds until the candidates campaign")],
    topology = full(),
    stop = targets_met(within = "1h"),
)
