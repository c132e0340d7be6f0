COMMAND = ["reused_stamp", "{version}"]
ENVIRONMENT = {"HOST_NUMBER": "{host_number}"}
HOSTS = [
    hosts(3, COMMAND, environment = ENVIRONMENT, ready = 7000),
    hosts(["c1", "c2"], COMMAND, environment = ENVIRONMENT, client = True),
]

experiment(
    title = "reused_stamp",
    protocol = servers(HOSTS, workload = "register"),
    parameters = [choice("version", "broken", choices = ["broken", "correct"])],
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("3s", settle = "1s")), at("0s", clients(2, "4s"))],
)
