COMMAND = ["hot_journal", "{version}"]
SERVERS = ["db"]
HOSTS = [
    hosts(SERVERS, COMMAND, environment = {"HOST_NUMBER": "{host_number}"}),
    host("judge", COMMAND, environment = {"HOST_NUMBER": "{host_number}", "JUDGE": "1"}),
]

experiment(
    title = "hot_journal",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("4s", settle = "1s", peers = SERVERS))],
    stop = time_limit("5s"),
)
