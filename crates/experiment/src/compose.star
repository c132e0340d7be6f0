# A fault of the table comes after this time, in which services without a health check can connect.
WARM_UP = "10s"

# A brief one comes sooner, before pools close the connections that have been idle since the start.
BRIEF_WARM_UP = "3s"

# The second service of a pair comes back this much later than the first.
STAGGER = "5s"

NAMES = [service["name"] for service in SERVICES]

def slowed(names, length):
    others = [name for name in NAMES if name not in names]
    lag = delay(min("3s", length / 2))
    return [link(names, others, lag), link(others, names, lag)]

# How each fault of the table begins for some services, and how it ends for one.
VERBS = {
    "stop": (lambda names, length: [shutdown(names)], lambda name: [restart(name)]),
    "kill": (lambda names, length: [kill(names)], lambda name: [restart(name)]),
    "unplug": (lambda names, length: [partition(names), kill(names)], lambda name: [heal(), restart(name)]),
    "power off": (lambda names, length: [crash(names)], lambda name: [restart(name)]),
    "freeze": (lambda names, length: [pause(names)], lambda name: [resume(name)]),
    "cut off": (lambda names, length: [partition(names)], lambda name: [heal()]),
    "slow": (slowed, lambda name: [heal()]),
    "rewind": (lambda names, length: [clock(names, offset = "-1h")], lambda name: [clock(name, offset = "0s")]),
}

# The faults that do not last.
INSTANT_VERBS = {"reset": reset_connections, "forget": forget_connections, "recreate": recreate}

def is_instant(words):
    return len(words) == 2 and words[0] in INSTANT_VERBS

def warm_up(p):
    return BRIEF_WARM_UP if p.fault.endswith(" for 2s") or is_instant(p.fault.split()) else WARM_UP

# Returns the entries for a text such as "kill db for 2s", and the time of the last.
def row(p):
    words = p.fault.split()
    if words == ["none"]:
        return [], WARM_UP + p.outage
    if len(words) == 3 and words[0] == "start" and words[2] == "late":
        return [at("0s", fault_point("a late start", words[1])), at("1ms", await_ready())], WARM_UP
    if is_instant(words):
        return [at(warm_up(p), INSTANT_VERBS[words[0]](words[1]))], warm_up(p) + "2s"
    for verb, (begin, end) in VERBS.items():
        if p.fault.startswith(verb + " ") and len(words) > 3 and words[-2] == "for":
            names = words[len(verb.split()):-2:2]
            entries = [at(warm_up(p), fault) for fault in begin(names, words[-1])]
            for index, name in enumerate(names):
                time = warm_up(p) + words[-1] + index * STAGGER
                entries += [at(time, fault) for fault in end(name)]
            return entries, time
    verbs = ", ".join(list(VERBS) + list(INSTANT_VERBS))
    fail("--fault takes a row of the table, such as \"kill %s for 2s\", or \"none\". The faults are %s" % (NAMES[0], verbs))

# Most faults hit services under load. A long kill hits them while they wait for work, which is other code.
def load_start(p):
    is_idle = p.fault.startswith("kill ") and warm_up(p) == WARM_UP
    return warm_up(p) + "1s" if is_idle else warm_up(p) - "1s"

def one_fault(p):
    entries, end = row(p)
    return entries + [
        at("0s", shared_start(warm_up(p) - "1s")),
        at(load_start(p), clients(p.commands, "20s" if p.fault == "none" else "4s")),
        at(end + p.settle, final_reads(within = p.within)),
    ]

# Like Antithesis, this moves all clocks together by default.
def kinds(p):
    crashes = ["crash"] if p.power_cuts else ["sigkill", "shutdown"] if p.crashes else []
    return ["partition", "loss", "delay", "pause"] + crashes + (["clock"] if p.clock_skew else [])

def random_faults(p):
    return [
        at("0s", nemesis(p.duration, settle = p.settle, kinds = kinds(p))) if p.nemesis else at(p.duration, wait()),
        at("0s", clients(p.commands, p.duration)),
        at("0s", final_reads(within = p.within)),
    ]

# A race, a crash or a retry of the tests' requests. The host of the tests plays it, so the plan has no entry for it.
def is_scenario(p):
    return p.fault.split(" ")[0] in ["record", "race", "crash", "retry"]

def faults_of(p):
    return [] if is_scenario(p) else one_fault(p) if p.fault else random_faults(p)

def time_limit_of(p):
    if is_scenario(p):
        return p.start_within + p.within + "3h"

    # After a late start, the services have the usual time to recover.
    faults = row(p)[1] + ("4m" if p.fault.endswith(" late") else "20s") if p.fault else p.duration
    return p.start_within + faults + p.settle

# OPTIONS has what the file sets under x-rumormill.
def option(declare, name, default, **rest):
    return declare(name, OPTIONS.get(name, default), **rest)

experiment(
    title = FILE,
    about = "The services of a Compose file under faults, judged by their health checks and tests.",
    protocol = servers(SERVICES, name = FILE, compose_options = list(OPTIONS), **ARGUMENTS),
    parameters = [
        option(flag, "table", True, help = "Whether a search begins with each fault of each service alone"),
        option(flag, "races", True, help = "Whether a search first races, crashes and retries the requests of your tests"),
        option(text, "fault", "", help = "One row of that table, in place of random faults, as in 'kill db for 2s'"),
        option(span, "outage", "70s", min = "3s", max = "30m", help = "How long the table's long faults last"),
        option(flag, "health_checks", True, help = "Whether health counts throughout, and not only after a restart"),
        option(flag, "test_load", True, help = "Whether your tests also run during the faults"),
        option(span, "duration", "10s", min = "100ms", max = "30m", help = "How long random faults happen, and test commands start"),
        option(count, "commands", 3, min = 1, max = 100, help = "The most drivers or requests that run at once"),
        option(span, "settle", "1s", max = "10m", help = "The time without faults that follows"),
        option(span, "within", "3m", min = "1s", max = "1h", help = "How long the services then have to recover, and the last test commands to end"),
        option(span, "stay", "30s", max = "1h", help = "How long the services must then stay healthy"),
        option(span, "start_within", "3m", min = "1s", max = "1h", help = "How long the first start may take, besides each start_period"),
        option(flag, "nemesis", True, help = "Whether there are faults at all"),
        option(flag, "crashes", True, help = "Kill, stop, restart and recreate services"),
        option(flag, "power_cuts", False, help = "Like crashes, but services also lose what they have not synced"),
        option(choice, "first_start", "mixed", choices = ["mixed", "durable", "fresh"], help = "Whether power cuts spare the first start"),
        option(flag, "clock_skew", False, help = "Also let the services' clocks jump and drift"),
    ],
    network = latency(uniform = ("1ms", "5ms")),
    faults = lambda p: faults_of(p) + [at("0s", first_start(p.first_start))],
    stop = lambda p: targets_met(within = time_limit_of(p)),
)
