SERVER = host(
    "db",  # For a cluster, write hosts(["a", "b", "c"], ...), with {host} for each one's name.
    ["python3", "server.py", "data", "{fsync}"],
    setup = ["mkdir", "data"],  # It runs once, and its files are durable.
    ready = 8000,  # A port, a text in the server's output, or a command that succeeds.
)

CLIENT = host("client", ["python3", "client.py", "db"], client = True)

experiment(
    title = "gossip",
    protocol = servers([SERVER, CLIENT], workload = "set", folder = "..", name = "gossip"),
    parameters = [choice("fsync", "yes", choices = ["yes", "no"], help = "Whether the server syncs before it replies")],
    # These times count from when the hosts are ready.
    faults = [at("0s", nemesis("2s", settle = "1s")), at("0s", clients(1, "3s"))],
)
