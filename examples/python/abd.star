experiment(
    title = "An ABD register in Python",
    about = "Clients read and write a register on majority quorums, under random faults.",
    protocol = python("abd.py"),
    parameters = [
        count("peers", 3, min = 1, max = 99, help = "Number of replicas"),
        count("clients", 4, min = 1, max = 100, help = "Number of clients"),
        flag("write_back", True, help = "A read stores what it found before it returns"),
    ],
    topology = full(),
    faults = lambda p: [at("0s", nemesis("3s")), at("0s", clients(p.clients, "3s"))],
)
