experiment(
    title = "A flood in Python",
    about = "One message reaches every peer. It scales to hundreds of thousands.",
    protocol = python("flood.py"),
    parameters = [count("peers", 100, min = 1, max = 1000000, help = "Number of peers")],
    topology = random_graph(8),
)
