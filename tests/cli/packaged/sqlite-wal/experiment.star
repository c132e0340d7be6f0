experiment(
    title = "SQLite in WAL mode",
    protocol = servers(
        [host("db", ["python3", "server.py"])] +
        [host("client", ["python3", "../http_client.py"], client = True)],
        workload = "set",
    ),
    parameters = [count("peers", 2, min = 2, max = 2)],
    topology = full(),
    network = latency(uniform = ("1ms", "5ms")),
    faults = [
        at("1s", clients(1, "2s")),
        at("2s", crash(1)),
        at("2200ms", restart(1)),
        at("4s", clients(1, "2s")),
    ],
)
