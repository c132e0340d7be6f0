# Antithesis kills no container by default, and moves all clocks together.
def kinds(p):
    crashes = ["crash"] if p.power_cuts else ["sigkill", "shutdown"] if p.crashes else []
    return ["partition", "loss", "delay", "pause"] + crashes + (["clock"] if p.clock_skew else [])

experiment(
    title = FILE,
    about = "The services of a Compose file under random faults, with their own assertions and test templates.",
    protocol = servers(SERVICES, name = FILE),
    parameters = [
        span("duration", "10s", min = "100ms", max = "30m", help = "How long faults happen, and test commands start"),
        count("commands", 3, min = 1, max = 100, help = "The most drivers that run at once"),
        span("settle", "1s", max = "10m", help = "The time without faults that follows"),
        span("within", "3m", min = "1s", max = "1h", help = "How long the last test commands may then take"),
        flag("nemesis", True, help = "Whether there are faults at all"),
        flag("crashes", False, help = "Also kill, stop and restart services"),
        flag("power_cuts", False, help = "Like crashes, but services also lose what they have not synced"),
        choice("first_start", "mixed", choices = ["mixed", "durable", "fresh"], help = "Whether power cuts spare the first start"),
        flag("clock_skew", False, help = "Also let the services' clocks jump and drift"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = lambda p: [
        at("0s", nemesis(p.duration, settle = p.settle, kinds = kinds(p))) if p.nemesis else at(p.duration, wait()),
        at("0s", clients(p.commands, p.duration)),
        at("0s", first_start(p.first_start)),
        at("0s", final_reads(within = p.within)),
    ],
    stop = lambda p: targets_met(within = p.duration + p.settle + "3m"),
)
