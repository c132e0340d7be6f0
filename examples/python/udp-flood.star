experiment(
    title = "A flood over UDP",
    about = "Python programs with their own sockets push random messages to random peers until all have all.",
    protocol = program(["python3", "udp_flood.py"]),
    parameters = [
        count("peers", 6, min = 1, max = 200, help = "Number of processes"),
        expression("messages", "3", help = "Messages that each peer creates"),
    ],
)
