# Tests the `weed` on PATH.

VOLUMES = ["a", "b"]
CLIENTS = ["client1", "client2", "client3"]
CLIENT = ["python3", "-S", "client.py"]

WEED = ["weed", "-logtostderr"]
# Without `-resumeState`, a restarted master hands out the ids of volumes again whose server is down.
MASTER = WEED + ["master", "-ip={host}", "-mdir=/host", "-peers=none", "-resumeState", "-telemetry=false", "-defaultReplication={replication}"]
VOLUME = WEED + ["volume", "-ip={host}", "-dir=/host", "-master=master:9333", "-index={index}", "-preStopSeconds=0"]
FILER = WEED + ["filer", "-ip={host}", "-master=master:9333", "-saveToFilerLimit={inline_bytes}"]
# A volume server rebuilds the sorted index of a read-only volume if it is missing, but trusts an incomplete one.
START = ["sh", "-c", "[ {sorted_indexes} = keep ] || rm -f *.sdx; exec " + " ".join(VOLUME)]
GROWTH = "[master.volume_growth]\ncopy_1 = 2\ncopy_2 = 1\n"

def faults(p):
    kinds = ["sigkill", "shutdown", "partition", "pause", "loss", "delay"]
    # `fsync=true` covers only the volumes, and not the filer's own store.
    power_cuts = nemesis("8s", kinds = kinds + ["power_cut"], peers = VOLUMES, settle = "2s")
    return [
        at("0s", shared_start(seeds = 8)),
        at("0s", run_command(VOLUMES, ["sync"])),
        at("500ms", power_cuts if p.power_cuts else nemesis("8s", kinds = kinds, settle = "2s")),
        at("0s", clients(len(CLIENTS), "10s", timeout = "5s")),
        at("0s", final_reads(within = "2m")),
    ]

experiment(
    title = "SeaweedFS with two volume servers and a filer",
    about = "Clients write, replace and delete blobs and files, while the volumes are vacuumed.",
    protocol = servers(
        [
            host("master", MASTER, files = {"master.toml": GROWTH}, ready = 19333),
            hosts(VOLUMES, START, after = ["master"], ready = 8080),
            host("filer", FILER, after = VOLUMES, ready = 8888),
            hosts(CLIENTS, CLIENT + ["{vacuum}"], setup = CLIENT + ["--wait"], client = True),
        ],
        workload = "workload.py",
    ),
    parameters = [
        choice("replication", "001", choices = ["000", "001"], help = "One copy of each volume, or two"),
        choice("index", "memory", choices = ["memory", "leveldb"], help = "Where a volume keeps its index"),
        count("inline_bytes", 0, help = "The size below which a file stays in the filer's store"),
        choice("vacuum", "yes", choices = ["yes", "no"], help = "Whether clients have the volumes vacuumed"),
        choice("sorted_indexes", "keep", choices = ["keep", "remove"], help = "What a start does with .sdx files"),
        flag("power_cuts", False, help = "Whether volume servers lose power"),
    ],
    explore = {"replication": ["000", "001"], "index": ["memory", "leveldb"], "inline_bytes": [0, 100]},
    network = latency(uniform = ("1ms", "5ms")),
    faults = faults,
    stop = targets_met(within = "10m"),
)
