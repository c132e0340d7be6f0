# Tests the `mongod` and `mongos` on PATH, from 4.2 on. The clients need a pymongo that supports that version.

# Only one shard is replicated, since each further mongod makes a seed much more costly.
SETS = {"config": ["config"], "left": ["a", "b", "c"], "right": ["d"]}
ROUTERS = ["router1", "router2"]
COMMON = ["--port=27017", "--bind_ip_all", "--nounixsocket", "--quiet", "--setParameter=diagnosticDataCollectionEnabled=false"]
CLIENT = ["python3", "client.py"] + ROUTERS

def mongod(name):
    return ["mongod", "--configsvr" if name == "config" else "--shardsvr", "--replSet=" + name] + COMMON + [
        "--dbpath=.",
        "--oplogSize=1",
        "--syncdelay={checkpoint_seconds}",
        "--wiredTigerCacheSizeGB=0.25",
        "--wiredTigerEngineConfigString=log=(file_max=1MB,prealloc=false),eviction=(threads_min=1,threads_max=1)",
        "--setParameter=transactionLifetimeLimitSeconds=3",
        "--setParameter=orphanCleanupDelaySecs=3",
    ]

experiment(
    title = "A sharded MongoDB",
    about = "Clients run transactions across shards and update single documents, while chunks move and primaries change.",
    protocol = servers(
        [hosts(members, mongod(name), ready = 27017) for name, members in SETS.items()] + [
            # A router listens only once the set-up has initiated the config server.
            hosts(ROUTERS, ["mongos", "--configdb=config/config:27017"] + COMMON, after = ["config"]),
            host("client1", CLIENT, setup = ["python3", "create.py", ROUTERS[0]] + ["%s/%s" % (name, ",".join(it)) for name, it in SETS.items()], client = True),
            hosts(["client2", "client3"], CLIENT, after = ["client1"], client = True),
        ],
        workload = "workload.py",
    ),
    parameters = [count("checkpoint_seconds", 60, min = 1, help = "The time between checkpoints")],
    explore = {"checkpoint_seconds": [3, 60]},
    network = latency(uniform = ("1ms", "5ms")),
    faults = [
        at("0s", shared_start(seeds = 8)),
        at("1s", nemesis("8s", settle = "1s")),
        at("0s", clients(3, "10s", timeout = "8s")),
        at("0s", final_reads(within = "3m")),
    ],
    stop = targets_met(within = "10m"),
)
