experiment(
    title = "An aiohttp register",
    about = "Clients read and write a register that an unmodified aiohttp service replicates, under random faults.",
    protocol = python("hosts.py"),
    parameters = [
        count("peers", 3, min = 1, max = 9, help = "Number of replicas"),
        flag("sync_directory", True, help = "A replica syncs its folder after it has renamed its file"),
    ],
    topology = full(),
    faults = [at("0s", nemesis("3s")), at("0s", clients(3, "3s"))],
)
