MEMBERS = ["a", "b", "c"]

OPTIONS = [
    "--name={host}",
    "--data-dir=data",
    "--initial-cluster=" + ",".join(["%s=http://%s:2380" % (name, name) for name in MEMBERS]),
    "--initial-advertise-peer-urls=http://{host}:2380",
    "--listen-peer-urls=http://0.0.0.0:2380",
    "--advertise-client-urls=http://{host}:2379",
    "--listen-client-urls=http://0.0.0.0:2379",
    "--logger=zap",
]

# The cluster takes on the new version a few seconds after its last member has.
IS_UPGRADED = """
import json, urllib.request
versions = json.load(urllib.request.urlopen("http://localhost:2379/version"))
assert versions["etcdcluster"].startswith("3.5."), versions
"""

experiment(
    title = "A rolling upgrade of etcd",
    about = "Three members go from etcd 3.4 to 3.5 in turn, under all faults, while a client reads and writes a key.",
    protocol = servers(
        [
            hosts(MEMBERS, ["{old}"] + OPTIONS, ready = "published local member"),
            host("client", ["python3", "etcd_client.py", "linearizable"] + MEMBERS, client = True),
        ],
        workload = "register",
        name = "etcd-upgrade",
    ),
    parameters = [
        text("old", "etcd", help = "The program of etcd 3.4"),
        text("new", "etcd-3.5", help = "The program of etcd 3.5"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [
        at("1s", nemesis("8s", settle = "1s")),
        at("0s", clients(1, "10s")),
        at("2s", restart("a", command = ["{new}"] + OPTIONS)),
        at("5s", restart("b", command = ["{new}"] + OPTIONS)),
        at("8s", restart("c", command = ["{new}"] + OPTIONS)),
        at("30s", run_command("a", ["python3", "-c", IS_UPGRADED], on_failure = "violation")),
    ],
)
