REDIS = ["redis-server", "redis.conf"]
CONFIGURATION = "protected-mode no\nappendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n"
SENTINELS = ["s1", "s2", "s3"]
SENTINEL = """protected-mode no
sentinel monitor main {address:a} 6379 2
sentinel known-replica main {address:b} 6379
sentinel down-after-milliseconds main 500
sentinel failover-timeout main 1000
"""

experiment(
    title = "Redis with a replica and Sentinels",
    about = "A client adds to a set at the primary that the Sentinels name, while the network is partitioned.",
    protocol = servers(
        [
            host("a", REDIS, files = {"redis.conf": CONFIGURATION}),
            host("b", REDIS, files = {"redis.conf": CONFIGURATION + "replicaof {address:a} 6379\n"}),
            host("client", ["python3", "redis_client.py", "--sentinels"] + SENTINELS, client = True),
            hosts(SENTINELS, REDIS + ["--sentinel"], files = {"redis.conf": SENTINEL}),
        ],
        workload = "set",
    ),
    network = latency(uniform = ("1ms", "5ms")),
    # The Sentinels need two seconds to find each other.
    faults = [at("3s", nemesis("8s", kinds = ["partition"], settle = "3s")), at("3s", clients(1, "11s"))],
)
