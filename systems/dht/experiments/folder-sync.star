# The logic of `rumormill ring sync` on a model of a folder and of the ring. The clocks differ, and `bug` injects a known bug.

EVENTS = ["none", "ignore", "mount", "restore", "lost-content"]
BUGS = [
    "none", "overwrites", "skips-flush", "trusts-timestamps", "trusts-absence", "trusts-copies",
    "skips-verification", "never-repairs", "overwrites-devices",
]

experiment(
    title = "Folder sync",
    about = "Users edit one folder on several devices, which are killed and lose power at any step. No edit is lost, and the folders converge.",
    topic = "Distributed hash table",
    protocol = "folder-sync",
    parameters = [
        count("peers", 3, min = 2, max = 10, help = "Number of devices"),
        count("writers", 3, min = 1, max = 10, help = "How many of the devices have a user who edits"),
        count("edits", 8, max = 100, help = "Edits of each user"),
        count("stops", 20, max = 90, help = "The percentage of rounds that a kill or a power cut interrupts"),
        choice("event", "none", choices = EVENTS, help = "What happens once to each edited folder, or to the ring"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = BUGS, help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": [2, 3], "writers": [1, 3], "stops": [10, 50], "event": EVENTS},
    network = latency(uniform = ("5ms", "150ms")),
    topology = full(),
    faults = lambda p: [at("0s", clock(2, offset = "1h", drift_ppm = 500)), at("0s", nemesis(p.nemesis))],
    stop = lambda p: time_limit(p.nemesis * 2 + (str(8000 + 500 * p.edits) + "ms")),
)
