experiment(
    title = "register",
    protocol = "register",
    parameters = [count("peers", 1), count("clients", 2, min = 0), choice("ignores", "none", choices = ["none", "reads", "all", "until-exit"])],
    faults = lambda p: [at("1s", fault_point("exit"))] + ([at("0s", clients(p.clients, "2s"))] if p.clients else []),
)
