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
    "--log-level=warn",
]

experiment(
    title = "Three etcd members",
    about = "A client reads and writes a key at random members of an unmodified etcd, under all faults.",
    protocol = servers(
        [host(name, ETCD) for name in MEMBERS] +
        [host("client", ["python3", "etcd_client.py", "{reads}"] + MEMBERS, client = True)],
        workload = "register",
    ),
    parameters = [
        count("peers", 4, min = 4, max = 4),
        choice("reads", "linearizable", choices = ["linearizable", "serializable"], help = "Whether a read asks a quorum"),
    ],
    topology = full(),
    network = latency(uniform = ("1ms", "5ms")),
    # The cluster forms first.
    faults = [at("4s", nemesis("3s", settle = "1s")), at("4s", clients(1, "4s"))],
)
