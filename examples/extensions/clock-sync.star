# The protocol models its own oscillators, so the nemesis leaves the run's clocks alone.

ALGORITHMS = ["cristian", "berkeley", "ntp"]

experiment(
    title = "Clock synchronization",
    about = "Drifting clocks are corrected by Cristian's algorithm, Berkeley or NTP's filter. The error is at most half the round trip.",
    topic = "Time and order",
    protocol = "clock-sync",
    parameters = [
        count("peers", 6, min = 2, max = 1000, help = "Number of peers; peer 1 is the time server"),
        choice("algorithm", "ntp", choices = ALGORITHMS, help = "How the clocks are synchronized"),
        span("poll_every", "200ms", min = "100ms", max = "1h", help = "Interval between polls"),
        count("offset_ms", 500, max = 3600000, help = "The greatest initial offset of a clock"),
        count("drift_ppm", 500, max = 100000, help = "The greatest drift of a clock"),
        span("duration", "4s", max = "24h", help = "Length of the run"),
        span("nemesis", "0s", max = "30s", help = "How long a nemesis causes random faults"),
        choice("bug", "none", choices = ["none", "ignores-delay"], help = "A known bug to inject"),
    ],
    explore = {"nemesis": "3s", "peers": 4, "algorithm": ALGORITHMS, "drift_ppm": [500, 50000]},
    network = latency(lognormal = ("1ms", "8ms", 0.8)),
    topology = full(),
    faults = lambda p: [at("0s", nemesis(p.nemesis, settle = "0s", kinds = ["crash", "partition", "pause", "loss", "delay", "duplicate"]))],
    stop = lambda p: time_limit(p.duration),
)
