COMMAND = ["forgotten_vote", "{version}"]
SERVERS = ["a", "b", "c"]
HOSTS = [
    hosts(SERVERS, COMMAND, environment = {"HOST_NUMBER": "{host_number}"}),
    host("judge", COMMAND, environment = {"HOST_NUMBER": "{host_number}", "JUDGE": "1"}),
]

experiment(
    title = "forgotten_vote",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("4s", settle = "1s", peers = SERVERS))],
    stop = time_limit("5s"),
)
