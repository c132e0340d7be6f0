# Tests the libsqlite3.so.0 that Python loads, 3.35 or newer. LD_LIBRARY_PATH selects another, and the log has its version.

# The first value is the default. Each connection draws further settings.
SETTINGS = {
    "journal_mode": ["wal", "delete", "truncate", "persist"],
    "page_size": ["4096", "1024"],
    "auto_vacuum": ["none", "full", "incremental"],
}

JOURNAL = "journal_mode={journal_mode}"
SESSIONS = ["c1", "c2", "c3", "c4"]

# A server that keeps crashing gets little done, so at first it only stalls. Each nemesis draws other sites.
STALLS = [at("%ds" % start, nemesis("2s", kinds = ["pause"], settle = "0s")) for start in range(0, 12, 2)]

experiment(
    title = "SQLite",
    about = "Processes share a database, with transactions, checkpoints, backups and vacuuming, under all faults.",
    protocol = servers(
        [
            host(
                "db",
                ["python3", "sqlite_server.py", "serve", JOURNAL],
                setup = ["python3", "sqlite_server.py", "create", "page_size={page_size}", "auto_vacuum={auto_vacuum}", JOURNAL],
                ready = 7000,
            ),
            hosts(SESSIONS, ["python3", "sqlite_relay.py"], client = True),
        ],
        # No `disk_errors`: SQLite reports a read that fails with EIO as a malformed database.
        workload = "sqlite_workload.py",
    ),
    parameters = [choice(name, values[0], choices = values) for name, values in SETTINGS.items()],
    # The three rollback modes share most of their code, so together they get half of the seeds.
    explore = dict(SETTINGS, journal_mode = ["wal", "wal"] + SETTINGS["journal_mode"]),
    network = latency(uniform = ("100us", "1ms")),
    faults = [
        at("0s", shared_start(seeds = 8)),
        at("0s", clients(len(SESSIONS), "13s", timeout = "2s")),
        # The network is no part of SQLite.
        at("12s", nemesis("1s", kinds = ["crash", "pause"], settle = "100ms")),
    ] + STALLS,
)
