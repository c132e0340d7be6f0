COMMAND = ["swept_blob", "{version}"]
SERVERS = ["db"]
HOSTS = [
    hosts(SERVERS, COMMAND, environment = {"HOST_NUMBER": "{host_number}"}),
]

experiment(
    title = "swept_blob",
    protocol = servers(HOSTS),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("4s", settle = "1s", peers = SERVERS, kinds = ["pause", "sigkill"]))],
    stop = time_limit("5s"),
)
