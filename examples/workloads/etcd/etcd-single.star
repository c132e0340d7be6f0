MEMBERS = ["a"]
CLIENTS = ["c1", "c2", "c3", "c4"]

ETCD = [
    "etcd",
    "--name={host}",
    "--data-dir=data",
    "--initial-cluster=" + ",".join(["%s=http://%s:2380" % (name, name) for name in MEMBERS]),
    "--initial-advertise-peer-urls=http://{host}:2380",
    "--listen-peer-urls=http://0.0.0.0:2380",
    "--advertise-client-urls=http://{host}:2379",
    "--listen-client-urls=http://0.0.0.0:2379",
    "--logger=zap",
    "--heartbeat-interval=50",
    "--election-timeout=250",
    "--snapshot-count={snapshot_count}",
    "--backend-batch-interval={batch_interval}",
    "--bcrypt-cost=4",
]

# A version that lacks one of these settings ignores the variable, whereas it would refuse the option.
ENVIRONMENT = {
    "ETCD_EXPERIMENTAL_COMPACTION_BATCH_LIMIT": "{compaction_batch}",
    "ETCD_EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL": "300ms",
}

CLIENT = ["python3", "-S", "client.py", "{auth}"] + MEMBERS

experiment(
    title = "etcd with one member",
    about = "Keys, transactions, watches, leases, locks and maintenance under all faults.",
    protocol = servers(
        [
            hosts(MEMBERS, ETCD, environment = ENVIRONMENT, ready = "published local member"),
            host(CLIENTS[0], CLIENT, client = True, setup = CLIENT + ["--set-up"]),
            hosts(CLIENTS[1:], CLIENT, client = True),
        ],
        workload = "workload.py",
        name = "etcd-single",
    ),
    parameters = [
        choice("auth", "off", choices = ["off", "on"], help = "Whether clients must authenticate"),
        count("snapshot_count", 50, min = 1, help = "The entries between two snapshots"),
        count("compaction_batch", 1000, min = 1, help = "The revisions that a compaction deletes at once"),
        text("batch_interval", "100ms", help = "The time between two commits of the backend"),
    ],
    explore = {
        "auth": ["off", "on"],
        "snapshot_count": [5, 50, 10000],
        "compaction_batch": [5, 1000],
        "batch_interval": ["100ms", "1s"],
    },
    network = latency(uniform = ("200us", "2ms")),
    faults = [at("0s", nemesis("3s", settle = "500ms")), at("0s", clients(len(CLIENTS), "3500ms", timeout = "3s"))],
)
