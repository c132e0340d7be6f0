# The experiment behind `rumormill reproduce attacks`: a hash table with malicious nodes. Each honest node writes its
# own keys and reads them back, so it can verify every result.

experiment(
    title = "Attacks on a hash table, measured",
    about = "Nodes read back their own writes, while malicious replicas drop values, forge responses or flood with writes.",
    protocol = "dht",
    parameters = [
        count("peers", 200, min = 4, max = 100000, help = "Number of peers"),
        count("replication_factor", 3, min = 1, max = 16, help = "N: number of replicas of each key"),
        count("read_quorum", 2, min = 1, max = 16, help = "R: replicas that must respond to a read"),
        count("write_quorum", 2, min = 1, max = 16, help = "W: replicas that must acknowledge a write"),
        count("operations", 40, min = 0, max = 1000000, help = "Reads and writes per node"),
        flag("own", True, help = "Each node reads only its own keys"),
        flag("signed", False, help = "Each node signs its values"),
        choice("attack", "none", choices = ["none", "drop", "forge", "flood"], help = "Attack: drop stored values, forge responses, or flood with writes"),
        number("attackers", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that attack"),
        number("eclipsers", 0.0, min = 0.0, max = 0.9, help = "Fraction of nodes that mount an eclipse attack: their successor lists name only each other"),
        flag("verify_successors", False, help = "Ping a successor before dropping it because a neighbor's list omits it"),
        count("rate_limit", 0, min = 0, max = 1000000000, help = "Bytes per second that a node accepts from each other node; 0: unlimited"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    stop = time_limit("30s"),
    check = [],
)
