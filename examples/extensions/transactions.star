# The coordinator crashes: at a fixed time, or in the simulator at each point of its log.

# Crash points: just before each log record is durable, and just before the prepare and decision messages are sent.
MOMENTS = [reached("begin"), before_send("prepare"), reached("decide"), before_send("decision"), reached("end")]

def kills(p):
    if p.kill == "once":
        return [at("1050ms", crash(1)), at("1500ms", restart(1))]
    if p.kill == "none":
        return []
    kill = [crash(1), at("50ms", restart(1))]
    return [at(str(300 * n) + "ms", when(moment, peers = 1, *kill)) for n, moment in enumerate(MOMENTS)]

experiment(
    title = "Transfers by two-phase commit",
    about = "A coordinator moves money between accounts. It crashes and recovers from its log, and no money is created or lost.",
    topic = "Consensus",
    protocol = "transactions",
    parameters = [
        count("peers", 5, min = 3, max = 100, help = "The coordinator, and the accounts with a balance of 100 each"),
        count("transfers", 20, min = 1, max = 1000, help = "Number of transfers, ten a second"),
        choice("kill", "once", choices = ["none", "once", "each"], help = "When the coordinator crashes; each: at each log point"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults as well"),
        choice("bug", "none", choices = ["none", "forgets-decision"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "2s", "peers": [3, 5], "kill": "each"},
    network = latency(uniform = ("2ms", "20ms")),
    topology = full(),
    faults = lambda p: kills(p) + [at("0s", nemesis(p.nemesis, settle = "0s"))],
    stop = targets_met(within = "3m"),
)
