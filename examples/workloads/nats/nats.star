# Tests the `nats-server` on PATH. Before 2.10 it has no `sync_interval`, so add `--sync default`.

SERVERS = ["a", "b", "c"]
CLIENTS = ["client1", "client2", "client3"]
CLIENT = ["python3", "-S", "client.py"]

FILES = {
    "nats.conf": """
server_name: {host}
jetstream {
    store_dir: /host/data
    max_file_store: 100MB
    max_memory_store: 100MB
    include sync-{sync}.conf
}
cluster {
    name: test
    port: 6222
    routes: [%s]
}
accounts {
    USERS { jetstream: enabled, users: [{user: user, password: user}] }
    SYSTEM { users: [{user: admin, password: admin}] }
}
system_account: SYSTEM
""" % ", ".join(['"nats://{address:%s}:6222"' % name for name in SERVERS]),
    "sync-always.conf": "sync_interval: always\n",
    "sync-default.conf": "",
}

def faults(p):
    # The manual promises that a message survives a power cut only with `sync_interval: always`.
    has_power_cuts = p.power_cuts == "yes" or (p.power_cuts == "if-synced" and p.sync == "always")
    crashes = ["crash"] if has_power_cuts else ["sigkill", "shutdown"]
    return [
        at("0s", shared_start(seeds = 8)),
        # The streams of a real cluster are old enough to be on its disks.
        at("0s", run_command(SERVERS, ["sync"])),
        # An election takes 4 to 9 s, which no setting shortens.
        at("2s", nemesis("25s", kinds = crashes + ["partition", "pause", "loss", "delay"], settle = "5s")),
        at("0s", clients(len(CLIENTS), "28s", timeout = "5s")),
        # Clients that drained the queue together would take each other's jobs.
        at("0s", final_reads(within = "2m", peers = CLIENTS[:1])),
    ]

experiment(
    title = "NATS JetStream with three servers",
    about = "Clients use a replicated stream, a key-value bucket and a work queue, and maintain them.",
    protocol = servers(
        [
            hosts(SERVERS, ["nats-server", "--config", "nats.conf"], files = FILES, ready = 4222),
            host(CLIENTS[0], CLIENT + SERVERS, setup = CLIENT + ["--create", "{retention}"] + SERVERS, client = True),
            hosts(CLIENTS[1:], CLIENT + SERVERS, client = True),
        ],
        workload = "workload.py",
    ),
    parameters = [
        choice("sync", "default", choices = ["default", "always"], help = "JetStream's sync_interval"),
        choice("power_cuts", "if-synced", choices = ["if-synced", "yes", "no"], help = "Whether servers lose power"),
        choice("retention", "workqueue", choices = ["workqueue", "interest", "limits"], help = "The queue's policy"),
        flag("damaged_files", False, help = "Whether the files of one server get wrong bits, or lose their ends"),
    ],
    explore = {"sync": ["default", "always"], "retention": ["workqueue", "interest", "limits"]},
    network = latency(uniform = ("1ms", "5ms")),
    faults = faults,
    stop = targets_met(within = "10m"),
)
