"""A Maelstrom node that broadcasts in batches. An acknowledgement also drops what has come since its batch."""

import json
import os
import select
import time

PERIOD = 0.1
KEEPS_THE_REST = False

me, values, outboxes, pending, due = None, set(), {}, b"", PERIOD


def send(to, **body):
    print(json.dumps({"src": me, "dest": to, "body": body}), flush=True)


def handle(source, body):
    match body["type"]:
        case "init":
            outboxes.update((peer, set()) for peer in body["node_ids"] if peer != me)
        case "broadcast":
            for numbers in [values, *outboxes.values()]:
                numbers.add(body["message"])
        case "batch":
            values.update(body["values"])
            return send(source, type="taken", values=body["values"])
        case "taken":
            outboxes[source] -= set(body["values"] if KEEPS_THE_REST else outboxes[source])
            return None
    fields = {"messages": sorted(values)} if body["type"] == "read" else {}
    return send(source, type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)


start = time.monotonic()
while True:
    if select.select([0], [], [], max(0, start + due - time.monotonic()))[0]:
        *lines, pending = (pending + (os.read(0, 65536) or exit())).split(b"\n")
        for message in map(json.loads, lines):
            me = message["dest"]
            handle(message["src"], message["body"])
    else:
        due += PERIOD
        for peer in filter(outboxes.get, outboxes):
            send(peer, type="batch", values=sorted(outboxes[peer]))
