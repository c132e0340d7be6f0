# Its runs are far shorter than those of examples/workloads/sql/sqlite.star, so that many mutants can be screened.

experiment(
    title = "A ledger in SQLite",
    about = "Three processes move money and audit it. Another host remembers how many transfers were committed.",
    protocol = servers([
        host("db", ["ledger", "serve", "{journal_mode}"], setup = ["ledger", "create", "{journal_mode}"], ready = "serving"),
        host("witness", ["ledger", "witness", "none"]),
    ]),
    parameters = [choice("journal_mode", "wal", choices = ["wal", "delete"])],
    network = latency(uniform = ("100us", "1ms")),
    faults = [at("0s", nemesis("1s", kinds = ["crash", "pause"], settle = "200ms", peers = ["db"]))],
    stop = time_limit("1500ms"),
)
