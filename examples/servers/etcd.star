MEMBERS = ["a", "b", "c"]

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
]

experiment(
    title = "Three etcd members",
    about = "A client reads and writes a key at random members of an unmodified etcd, under all faults.",
    protocol = servers(
        [
            hosts(MEMBERS, ETCD, ready = "published local member"),
            host("client", ["python3", "etcd_client.py", "{reads}"] + MEMBERS, client = True),
        ],
        workload = "register",
    ),
    parameters = [
        choice("reads", "linearizable", choices = ["linearizable", "serializable"], help = "Whether a read asks a quorum"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(1, "4s"))],
)
