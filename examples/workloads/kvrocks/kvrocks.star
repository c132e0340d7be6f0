# Tests the `kvrocks` on PATH, 2.14 or newer.

SERVERS = ["master", "replica"]
CLIENTS = ["client1", "client2", "client3"]

CONFIGURATION = """
bind 0.0.0.0
dir /host/data
log-dir stdout
workers 3
use-rsid-psync yes
txn-context-enabled {txn_context}
rocksdb.write_options.sync {sync}
rocksdb.block_cache_size 8
rocksdb.write_buffer_size 1
rocksdb.level0_file_num_compaction_trigger 2
rocksdb.wal_ttl_seconds {wal_archive}
rocksdb.wal_size_limit_mb {wal_archive}
rocksdb.enable_blob_files {blob_files}
rocksdb.min_blob_size 16
"""

def server(name, more = ""):
    return host(name, ["kvrocks", "-c", "kvrocks.conf"], files = {"kvrocks.conf": CONFIGURATION + more}, ready = 6666)

def faults(p):
    # The manual promises that a write survives a kill, but a power cut only with `sync yes`.
    has_power_cuts = p.power_cuts == "yes" or (p.power_cuts == "if-synced" and p.sync == "yes")
    crashes = ["sigkill"] + (["power_cut"] if has_power_cuts else []) + (["shutdown"] if p.shutdowns else [])
    return [
        at("0s", shared_start(seeds = 8)),
        at("0s", run_command(SERVERS, ["sync"])),
        at("200ms", nemesis("3s", kinds = crashes + ["partition", "pause", "loss", "delay"], settle = "1s")),
        at("0s", clients(len(CLIENTS), "4s", timeout = "2s")),
        at("0s", final_reads(within = "3m", peers = CLIENTS[:1])),
    ]

experiment(
    title = "Kvrocks with a replica",
    about = "Clients change data of each type, also in transactions and scripts, during compactions and backups.",
    protocol = servers(
        [
            server("master"),
            server("replica", "slaveof master 6666\n"),
            hosts(CLIENTS, ["python3", "-S", "client.py", "{without}"], client = True),
        ],
        workload = "workload.py",
    ),
    parameters = [
        choice("sync", "yes", choices = ["yes", "no"], help = "rocksdb.write_options.sync"),
        choice("power_cuts", "if-synced", choices = ["if-synced", "yes", "no"], help = "Whether servers lose power"),
        flag("shutdowns", True, help = "Whether servers are also stopped with SIGTERM"),
        choice("txn_context", "no", choices = ["yes", "no"], help = "txn-context-enabled"),
        choice("blob_files", "no", choices = ["yes", "no"], help = "rocksdb.enable_blob_files"),
        count("wal_archive", 1000, help = "The seconds and megabytes of old logs that are kept for replicas"),
        text("without", "nothing", help = "Changes and calls that clients leave out, as in COPY,script"),
    ],
    explore = {"sync": ["yes", "no"], "txn_context": ["no", "yes"], "blob_files": ["no", "yes"], "wal_archive": [1000, 0]},
    network = latency(uniform = ("1ms", "5ms")),
    faults = faults,
    stop = targets_met(within = "10m"),
)
