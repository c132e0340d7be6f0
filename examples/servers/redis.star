# A power cut can leave zeros at the end of the file, and Redis then refuses to start until they are removed.
REDIS = """
echo y | redis-check-aof --fix appendonlydir/appendonly.aof.manifest >/dev/null 2>&1
exec redis-server --protected-mode no --appendonly yes --appendfsync {appendfsync} --loglevel warning
"""

experiment(
    title = "One Redis under power cuts",
    about = "A client adds to a set in an unmodified Redis with an append-only file.",
    protocol = servers(
        [
            host("redis", ["sh", "-c", REDIS]),
            host("client", ["python3", "redis_client.py", "redis://redis"], client = True),
        ],
        workload = "set",
    ),
    parameters = [
        choice("appendfsync", "everysec", choices = ["everysec", "always"], help = "When Redis syncs its file"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", kinds = ["crash"], settle = "1s")), at("0s", clients(1, "3s"))],
)
