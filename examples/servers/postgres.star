# Debian keeps these programs in /usr/lib/postgresql/VERSION/bin, which must be on PATH.
POSTGRES = """set -e
if ! test -f ready; then
    rm -rf data
    initdb --no-sync --no-instructions --wal-segsize=1 -D data -U postgres -A trust >/dev/null
    echo 'host all all all trust' >>data/pg_hba.conf
    sync
    touch ready
    sync
fi
# A power cut can leave these empty, and PostgreSQL then refuses to start until they are removed.
rm -f data/postmaster.pid .s.PGSQL.5432.lock
exec postgres -D data -h {address} -k "$PWD" -c fsync={fsync} -c recovery_init_sync_method=syncfs
"""

experiment(
    title = "PostgreSQL under power cuts",
    about = "A client inserts rows into an unmodified PostgreSQL.",
    protocol = servers(
        [host("db", ["sh", "-c", POSTGRES]), host("client", ["python3", "postgres_client.py"], client = True)],
        workload = "set",
    ),
    parameters = [
        count("peers", 2, min = 2, max = 2),
        choice("fsync", "on", choices = ["on", "off"], help = "Whether PostgreSQL syncs its files"),
    ],
    topology = full(),
    network = latency(uniform = ("1ms", "5ms")),
    # initdb runs first.
    faults = [at("3500ms", nemesis("2s", kinds = ["power_cut"], settle = "1s")), at("3s", clients(1, "3s"))],
)
