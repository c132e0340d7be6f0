experiment(
    title = "A flood on pyipv8",
    about = "Processes of an unmodified IPv8 community find each other on loopback, and flood signed messages.",
    protocol = program(["python3", "main.py"]),
    parameters = [
        count("peers", 10, min = 1, max = 200, help = "Number of processes"),
        expression("messages", "1", help = "Messages that each peer creates"),
    ],
    stop = targets_met(within = "3m"),
)
