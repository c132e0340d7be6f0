# Needs the same as postgres.star. Disks do not fail here, so any process that aborts is a bug.

# None of these weakens a promise. The first value is the default.
SETTINGS = {
    "shared_buffers": ["4MB", "512kB"],
    "wal_compression": ["off", "on"],
    "wal_log_hints": ["off", "on"],
    "hot_standby_feedback": ["off", "on"],
    "vacuum_freeze_min_age": ["50000000", "5"],
}

REPLICATION = [
    "max_wal_senders=4",
    "wal_sender_timeout=2s",
    "wal_receiver_timeout=2s",
    "wal_retrieve_retry_interval=200ms",
    "max_standby_streaming_delay=100ms",
]

# A power cut can leave the lock file empty, and PostgreSQL then refuses to start until it is removed.
POSTGRES = " -c ".join(
    ["rm -f data/postmaster.pid; exec postgres -D data"] + REPLICATION + ["%s={%s}" % (it, it) for it in SETTINGS],
)

# The slot keeps the log that the standby still needs.
BACKUP = """set -e
psql -h db -U postgres -Atc "select pg_create_physical_replication_slot('standby', true)"
pg_basebackup -h db -U postgres -D data --slot standby --checkpoint fast --write-recovery-conf --no-sync
"""

SESSIONS = ["c1", "c2", "c3", "c4"]

experiment(
    title = "PostgreSQL with a hot standby",
    about = "A standby replays transactions, index builds and maintenance, under all faults.",
    protocol = servers(
        [
            host("db", ["sh", "-c", POSTGRES], setup = ["sh", "postgres_setup.sh"], ready = "ready to accept"),
            host("standby", ["sh", "-c", POSTGRES], setup = ["sh", "-c", BACKUP], ready = "ready to accept", after = ["db"]),
            hosts(SESSIONS, ["python3", "standby_client.py"], client = True),
        ],
        workload = "standby_workload.py",
    ),
    parameters = [choice(name, values[0], choices = values) for name, values in SETTINGS.items()],
    explore = SETTINGS,
    network = latency(uniform = ("100us", "2ms")),
    faults = [
        at("0s", shared_start(seeds = 32)),
        at("0s", clients(len(SESSIONS), "3s", timeout = "2s")),
        at("500ms", nemesis("2500ms", settle = "100ms")),
    ],
)
