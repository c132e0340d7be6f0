#!/usr/bin/env python3
"""A Maelstrom node that keeps 100 messages circling among the nodes, to load the router."""

import json
import sys

IN_FLIGHT = 100


def main() -> None:
    lines, out = sys.stdin.buffer, sys.stdout.buffer
    init = json.loads(lines.readline())
    me, nodes = init["body"]["node_id"], init["body"]["node_ids"]

    def line(dest: str, body: dict[str, object]) -> bytes:
        return json.dumps({"src": me, "dest": dest, "body": body}).encode() + b"\n"

    relay = line(nodes[nodes.index(me) - 1], {"type": "relay", "payload": "x" * 50})
    out.write(line(init["src"], {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]}) + relay * IN_FLIGHT)
    for text in lines:
        if b"relay" in text:
            out.write(relay)
        else:
            request = json.loads(text)
            body = request["body"]
            out.write(line(request["src"], {"type": "echo_ok", "echo": body["echo"], "in_reply_to": body["msg_id"]}))
        out.flush()


if __name__ == "__main__":
    main()
