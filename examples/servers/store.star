# First run: rumormill store init --dir examples/servers/shop --hosts 10.0.0.1,10.0.0.2,10.0.0.3
STORE = """
test -d store || { rm -rf new && cp -r '{folder}/shop/{address}' new && sync && mv new store && sync; }
exec rumormill store serve --dir store
"""

# A write can take more than a second.
CLIENT = "exec python3 '{folder}/redis_client.py' redis://:$(cat '{folder}/shop/10.0.0.1/token')@h1?socket_timeout=3"

experiment(
    title = "The store's binary under power cuts",
    about = "A client adds to a set in three unmodified processes of `rumormill store serve`.",
    protocol = servers(
        [host(name, ["sh", "-c", STORE]) for name in ["h1", "h2", "h3"]] + [host("client", ["sh", "-c", CLIENT], client = True)],
        workload = "set",
        name = "store-serve",
    ),
    network = latency(uniform = ("1ms", "5ms")),
    faults = [at("0s", nemesis("2s", kinds = ["crash"], settle = "3s")), at("0s", clients(1, "5s", timeout = "4s"))],
)
