# Needs psycopg2, and PostgreSQL 10 or newer with amcheck on PATH. Debian has it in /usr/lib/postgresql/VERSION/bin.

# None of these weakens a promise. The first value is the default.
SETTINGS = {
    "shared_buffers": ["4MB", "512kB"],
    "wal_level": ["replica", "minimal", "logical"],
    "wal_compression": ["off", "on"],
    "wal_log_hints": ["off", "on"],
    "wal_sync_method": ["fdatasync", "open_datasync"],
    "autovacuum": ["on", "off"],
    "vacuum_freeze_min_age": ["50000000", "5"],
    "max_pred_locks_per_page": ["2", "50"],
}

# A power cut can leave the lock file empty, and PostgreSQL then refuses to start until it is removed.
POSTGRES = "rm -f data/postmaster.pid; exec postgres -D data " + " ".join(["-c %s={%s}" % (it, it) for it in SETTINGS])

SESSIONS = ["c1", "c2", "c3", "c4", "c5"]

experiment(
    title = "PostgreSQL",
    about = "Transactions at each isolation level, two-phase commits, index builds and maintenance, under all faults.",
    protocol = servers(
        [
            # PostgreSQL aborts on purpose if it cannot sync a file or write its log.
            host(
                "db",
                ["sh", "-c", POSTGRES],
                setup = ["sh", "postgres_setup.sh"],
                ready = "ready to accept connections",
                restart = "on-failure",
                may_abort = True,
            ),
            hosts(SESSIONS, ["python3", "postgres_client.py"], client = True),
        ],
        workload = "postgres_workload.py",
        # No `disk_errors`: recovery takes a read that fails with EIO for the end of the log.
        write_errors = True,
    ),
    parameters = [choice(name, values[0], choices = values) for name, values in SETTINGS.items()],
    explore = SETTINGS,
    network = latency(uniform = ("100us", "2ms")),
    faults = [
        at("0s", shared_start(seeds = 32)),
        at("0s", clients(len(SESSIONS), "5s", timeout = "2s")),
        # With one server, faults of the network would only keep the clients idle.
        # A server that keeps crashing gets little done, so at first it is left alone, and then it only stalls.
        at("500ms", nemesis("2500ms", kinds = ["pause"], settle = "0s")),
        at("3s", nemesis("3s", kinds = ["crash", "pause", "clock"], settle = "100ms")),
    ],
)
