experiment(
    title = "SQLite in WAL mode, in two processes",
    about = "Two workers share a database through its locks and its mapped index, under power cuts.",
    protocol = servers(
        [host("db", ["python3", "sqlite_server.py", "{synchronous}"])] +
        [host(name, ["python3", "sqlite_client.py"], client = True) for name in ["c1", "c2"]],
        workload = "set",
    ),
    parameters = [
        choice("synchronous", "full", choices = ["full", "normal", "off"], help = "When SQLite syncs its log"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("500ms", nemesis("1s", kinds = ["power_cut"], settle = "500ms")), at("300ms", clients(2, "1500ms"))],
)
