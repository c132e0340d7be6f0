# What `rumormill reproduce attacks` runs, with many values: a hash table in which some nodes do harm. Each honest node writes
# keys of its own and reads them back, so it knows whether an answer is right.

experiment(
    title = "A hash table among attackers, measured",
    about = "Nodes read back what they wrote, while some of those who keep it drop it, forge it, or write as much as they can.",
    protocol = "dht",
    parameters = [
        count("peers", 200, min = 4, max = 100000, help = "Number of peers"),
        count("copies", 3, min = 1, max = 16, help = "N: so many peers hold each key"),
        count("read", 2, min = 1, max = 16, help = "R: so many of them must answer a read"),
        count("write", 2, min = 1, max = 16, help = "W: so many of them must have written"),
        count("operations", 40, min = 0, max = 1000000, help = "Writes and reads of each node"),
        flag("own", True, help = "Does each node read only what it wrote?"),
        flag("signed", False, help = "Does each node sign what it writes?"),
        choice("attack", "none", choices = ["none", "drop", "forge", "flood"], help = "What attackers do"),
        number("attackers", 0.0, min = 0.0, max = 0.9, help = "Share of the nodes that do it"),
        number("eclipsers", 0.0, min = 0.0, max = 0.9, help = "Share of the nodes that tell their neighbors only of each other"),
        flag("doubt", False, help = "Is a successor asked whether it is there, when its neighbor does not name it any more?"),
        count("intake", 0, min = 0, max = 1000000000, help = "Bytes a second that a node keeps for each other one; 0: no limit"),
    ],
    network = latency(uniform = ("5ms", "50ms")),
    topology = full(),
    stop = time_limit("30s"),
    check = [],
)
