#!/usr/bin/env python3
"""A small Maelstrom node for every workload: `node.py WORKLOAD [broken]`.

Sets and counters gossip their whole state. Everything else keeps its state under one key of the `lin-kv` service.
With `broken`, each workload has a bug that its checker finds.
"""

import copy
import itertools
import json
import sys
import threading
import time
import uuid
from collections.abc import Callable
from typing import Any

Body = dict[str, Any]

WORKLOAD = sys.argv[1]
IS_BROKEN = "broken" in sys.argv[2:]
GOSSIPS = WORKLOAD in ("broadcast", "g-set", "g-counter", "pn-counter")


def execute(state: Body, request: Body) -> Body:
    """Applies a request to a single copy of the state, and returns the fields of its reply."""
    key = str(request.get("key"))
    match request["type"]:
        case "read" | "cas" if key not in state:
            return {"type": "error", "code": 20}
        case "read":
            return {"value": state[key]}
        case "cas" if state[key] != request["from"]:
            return {"type": "error", "code": 22}
        case "cas" | "write":
            state[key] = request.get("to", request.get("value"))
        case "txn":
            steps = []
            for f, name, value in request["txn"]:
                if f != "r":
                    state[str(name)] = value if f == "w" else [*state.get(str(name), []), value]
                steps.append([f, name, state.get(str(name)) if f == "r" else value])
            return {"txn": steps}
        case "send":
            state.setdefault(key, []).append(request["msg"])
            return {"offset": len(state[key]) - 1}
        case "poll":
            offsets = request["offsets"].items()
            return {"msgs": {name: list(enumerate(state.get(name, [])))[start:] for name, start in offsets}}
        case "commit_offsets":
            committed = state.setdefault("committed", {})
            committed.update({name: max(at, committed.get(name, 0)) for name, at in request["offsets"].items()})
        case "list_committed_offsets":
            return {"offsets": {name: at for name, at in state.get("committed", {}).items() if name in request["keys"]}}
    return {}


class Node:
    def __init__(self) -> None:
        self.name = ""
        self.others: list[str] = []
        self.ids = itertools.count(1)
        self.callbacks: dict[int, Callable[[Body], None]] = {}
        self.lock = threading.Lock()
        # The additions to a set or counter, each under a unique name; or the state of a broken store.
        self.state: Body = {}

    def send(self, dest: str, body: Body) -> None:
        print(json.dumps({"src": self.name, "dest": dest, "body": body}), flush=True)

    def call(self, dest: str, body: Body, callback: Callable[[Body], None]) -> None:
        body["msg_id"] = next(self.ids)
        self.callbacks[body["msg_id"]] = callback
        self.send(dest, body)

    def handle(self, sender: str, body: Body) -> None:
        def reply(fields: Body) -> None:
            self.send(sender, {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})

        match body["type"]:
            case _ if "in_reply_to" in body:
                self.callbacks.pop(body["in_reply_to"], lambda _: None)(body)
            case "init":
                self.name = body["node_id"]
                self.others = [name for name in body["node_ids"] if name != self.name]
                # A restarted node must not take replies to its predecessor for its own.
                self.ids = itertools.count(time.time_ns() // 1000)
                reply({})
            case "topology":
                reply({})
            case "echo":
                reply({"echo": body["echo"].upper() if IS_BROKEN else body["echo"]})
            case "generate":
                reply({"id": body["msg_id"] if IS_BROKEN else str(uuid.uuid4())})
            case "gossip":
                self.state.update(body["state"])
            case "add" | "broadcast":
                # A broken counter adds one too many, and a broken set keeps its elements to itself.
                value = body["delta"] + IS_BROKEN if "delta" in body else body.get("element", body.get("message"))
                self.state[str(uuid.uuid4())] = value
                reply({})
            case "read" if GOSSIPS:
                values = list(self.state.values())
                field = "messages" if WORKLOAD == "broadcast" else "value"
                reply({field: sum(values) if "counter" in WORKLOAD else values})
            case _ if IS_BROKEN:
                # Each node has its own copy.
                reply(execute(self.state, body))
            case _:
                self.transact(body, reply)

    def transact(self, request: Body, reply: Callable[[Body], None]) -> None:
        """Executes a request on the shared state, again and again until no other node comes between."""

        def on_read(read: Body) -> None:
            before = read.get("value", {})
            after = copy.deepcopy(before)
            fields = execute(after, request)

            def on_cas(result: Body) -> None:
                if result["type"] == "cas_ok":
                    reply(fields)
                else:
                    self.transact(request, reply)

            if after == before:
                reply(fields)
            else:
                cas = {"type": "cas", "key": "state", "from": before, "to": after, "create_if_not_exists": True}
                self.call("lin-kv", cas, on_cas)

        self.call("lin-kv", {"type": "read", "key": "state"}, on_read)

    def gossip(self) -> None:
        while True:
            time.sleep(0.1)
            with self.lock:
                for other in self.others:
                    self.send(other, {"type": "gossip", "state": self.state})


def main() -> None:
    node = Node()
    if GOSSIPS and not (IS_BROKEN and "counter" not in WORKLOAD):
        threading.Thread(target=node.gossip, daemon=True).start()
    for line in sys.stdin:
        message = json.loads(line)
        with node.lock:
            node.handle(message["src"], message["body"])


if __name__ == "__main__":
    main()
