# Debian keeps these programs in /usr/lib/postgresql/VERSION/bin, which must be on PATH.
SETUP = """set -e
initdb --no-sync --no-instructions --wal-segsize=1 -D data -U postgres -A trust >/dev/null
echo 'host all all all trust' >>data/pg_hba.conf
"""

# A power cut can leave the lock files empty, and PostgreSQL then refuses to start until they are removed.
POSTGRES = """
rm -f data/postmaster.pid .s.PGSQL.5432.lock
exec postgres -D data -h {address} -k "$PWD" -c fsync={fsync} -c recovery_init_sync_method=syncfs
"""

experiment(
    title = "PostgreSQL under power cuts",
    about = "A client inserts rows into an unmodified PostgreSQL.",
    protocol = servers(
        [
            host("db", ["sh", "-c", POSTGRES], setup = ["sh", "-c", SETUP], ready = "ready to accept connections"),
            host("client", ["python3", "postgres_client.py"], client = True),
        ],
        workload = "set",
    ),
    parameters = [
        choice("fsync", "on", choices = ["on", "off"], help = "Whether PostgreSQL syncs its files"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("500ms", nemesis("2s", kinds = ["power_cut"], settle = "1s")), at("0s", clients(1, "3s"))],
)
