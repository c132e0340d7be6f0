SERVERS = ["a", "b", "c"]
CLIENTS = ["c1", "c2", "c3"]

# Java finds ZooKeeper and a logger in your CLASSPATH. Its options make a start cheap.
ZOOKEEPER = [
    "java",
    "-Xmx64m",
    "-XX:TieredStopAtLevel=1",
    "-XX:+UseSerialGC",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-Dorg.slf4j.simpleLogger.defaultLogLevel={log_level}",
    "-Dzookeeper.jmx.log4j.disable=true",
    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
    "./zoo.cfg",
]

# A version that lacks a setting ignores it.
CONFIGURATION = """dataDir=/host/data
clientPort=2181
tickTime=100
initLimit=10
syncLimit=4
cnxTimeout=300
fastleader.maxNotificationInterval=800
snapCount={snap_count}
snapshotSizeFactor={snapshot_size_factor}
preAllocSize=16
autopurge.purgeInterval={purge_hours}
admin.enableServer=false
metricsProvider.className=org.apache.zookeeper.metrics.impl.NullMetricsProvider
""" + "".join(["server.%d=%s:2888:3888\n" % (index + 1, name) for index, name in enumerate(SERVERS)])

FILES = {"zoo.cfg": CONFIGURATION, "data/myid": "{host_number}"}
CLIENT = ["python3", "-S", "client.py"] + SERVERS

experiment(
    title = "ZooKeeper with three servers",
    about = "Nodes, transactions, watches and sessions under all faults.",
    protocol = servers(
        [
            # The manual calls ZooKeeper fail-fast, and demands a supervisor that restarts it.
            hosts(SERVERS, ZOOKEEPER, files = FILES, ready = 2181, restart = "on-failure"),
            host(CLIENTS[0], CLIENT, client = True, setup = CLIENT + ["--await-quorum"]),
            hosts(CLIENTS[1:], CLIENT, client = True),
        ],
        workload = "workload.py",
        name = "zookeeper",
    ),
    parameters = [
        count("snap_count", 100, min = 2, help = "The most transactions between two snapshots"),
        text("snapshot_size_factor", "0.33", help = "How much log a follower may get instead of a snapshot"),
        count("purge_hours", 0, help = "Unless this is 0, each start deletes old snapshots and logs"),
        text("log_level", "warn", help = "The level of slf4j-simple"),
    ],
    explore = {"snap_count": [10, 100, 100000], "snapshot_size_factor": ["0.33", "100"], "purge_hours": [0, 1]},
    network = latency(uniform = ("200us", "2ms")),
    faults = [
        at("0s", shared_start(seeds = 8)),
        # ZooKeeper syncs neither its first snapshot nor its folders. Linux would write them back within 30 s.
        at("0s", run_command(SERVERS, ["sync"])),
        at("100ms", nemesis("6s", settle = "500ms")),
        at("100ms", clients(len(CLIENTS), "6500ms", timeout = "3s")),
    ],
)
