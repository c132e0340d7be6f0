"""Runs charts through Python miros: JSON lines in, JSON lines out, each with the spy and the trace.

A chart is {"states": [{"name", "parent", "entry", "exit", "initial"}], "on": [{"state", "signal", "does", "to"}],
"start": name, "events": [signal]}. What `does` means: "go" to a state, "hook" it, "refuse" it by a guard, "defer" it, "recall"
what was deferred, "fifo" or "lifo": post the signal `to`.
"""

import json
import sys

from miros import Event, HsmWithQueues, return_status, signals, spy_on, stripped


def handler(state, on, handlers):
    inner = {"ENTRY_SIGNAL": state["entry"], "EXIT_SIGNAL": state["exit"]}
    rules = {rule["signal"]: rule for rule in on if rule["state"] == state["name"]}

    def handle(chart, e):
        name = e.signal_name
        if inner.get(name):
            return return_status.HANDLED
        if name == "INIT_SIGNAL" and state["initial"]:
            return chart.trans(handlers[state["initial"]])
        rule = rules.get(name)
        if rule is None:
            chart.temp.fun = handlers[state["parent"]] if state["parent"] else chart.top
            return return_status.SUPER
        does, to = rule["does"], rule.get("to")
        if does == "go":
            return chart.trans(handlers[to])
        if does == "refuse":
            return return_status.UNHANDLED
        if does == "defer":
            chart.defer(e)
        elif does == "recall":
            chart.recall()
        elif does in ("fifo", "lifo"):
            getattr(chart, "post_" + does)(Event(signal=getattr(signals, to)))
        return return_status.HANDLED

    handle.__name__ = state["name"]
    return spy_on(handle)


def run(chart):
    for rule in chart["on"]:
        signals.append(rule["signal"])
        if rule["does"] in ("fifo", "lifo"):
            signals.append(rule["to"])
    handlers = {}
    for state in chart["states"]:
        handlers[state["name"]] = handler(state, chart["on"], handlers)
    machine = HsmWithQueues()
    machine.name = chart.get("name", "chart")
    machine.start_at(handlers[chart["start"]])
    for event in chart["events"]:
        signals.append(event)
        machine.post_fifo(Event(signal=getattr(signals, event)))
        machine.complete_circuit()
    with stripped(machine.trace()) as trace:
        return {"spy": machine.spy(), "trace": [line for line in trace if line], "state": machine.state_name}


for line in sys.stdin:
    print(json.dumps(run(json.loads(line))), flush=True)
