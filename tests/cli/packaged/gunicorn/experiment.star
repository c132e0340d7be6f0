experiment(
    title = "Flask and SQLite in two gunicorn workers",
    protocol = servers(
        [host("db", ["gunicorn", "--workers", "2", "--bind", "{address}:8080", "--pythonpath", "{folder}", "app:app"])] +
        [host("client", ["python3", "../http_client.py"], client = True)],
        workload = "set",
    ),
    parameters = [count("peers", 2, min = 2, max = 2)],
    topology = full(),
    network = latency(uniform = ("1ms", "5ms")),
    faults = [
        at("2s", clients(1, "2s")),
        at("3s", crash(1)),
        at("3200ms", restart(1)),
        at("5s", clients(1, "2s")),
    ],
)
