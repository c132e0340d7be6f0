# Needs PyMySQL, and the mariadbd of MariaDB 10.6.18 or newer on PATH.

# None of these weakens a promise. The first value is the default.
SETTINGS = {
    "innodb_adaptive_hash_index": ["off", "on"],
    "innodb_file_per_table": ["on", "off"],
    "innodb_flush_method": ["O_DIRECT", "fsync", "O_DSYNC"],
    "innodb_autoinc_lock_mode": ["1", "2"],
}
BINARY_LOG = ["skip-log-bin", "log-bin"]

MARIADB = "exec mariadbd --defaults-file='{folder}/mariadb.cnf' --{binary_log} %s {options}" % " ".join(
    ["--%s={%s}" % (it, it) for it in SETTINGS],
)

SESSIONS = ["c1", "c2", "c3", "c4", "c5"]

def faults(p):
    crashes = ["crash"] if p.power_cuts == "yes" else ["sigkill", "shutdown"]
    return [
        at("0s", shared_start(seeds = 16)),
        at("0s", clients(len(SESSIONS), "3s", timeout = "2s")),
        # With one server, faults of the network would only keep the clients idle.
        # A server that keeps crashing gets little done, so at first it is left alone, and then it only stalls.
        at("1s", nemesis("1s", kinds = ["pause"], settle = "0s")),
        at("2s", nemesis("1s", kinds = crashes + ["pause", "clock"], settle = "100ms")),
    ]

experiment(
    title = "MariaDB",
    about = "Transactions at each isolation level, online schema changes and maintenance, under all faults.",
    protocol = servers(
        [
            host("db", ["sh", "-c", MARIADB], setup = ["sh", "mariadb_setup.sh"], ready = "ready for connections"),
            hosts(SESSIONS, ["python3", "mariadb_client.py"], client = True),
        ],
        workload = "mariadb_workload.py",
    ),
    parameters = [choice(name, values[0], choices = values) for name, values in SETTINGS.items()] + [
        choice("binary_log", BINARY_LOG[0], choices = BINARY_LOG),
        choice("power_cuts", "yes", choices = ["yes", "no"], help = "Whether the server loses power"),
        text("options", "", help = "Further options of mariadbd, such as --innodb-snapshot-isolation=on"),
    ],
    explore = dict(SETTINGS, binary_log = BINARY_LOG),
    network = latency(uniform = ("100us", "2ms")),
    faults = faults,
)
