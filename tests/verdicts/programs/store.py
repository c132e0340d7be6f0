#!/usr/bin/env python3
"""The register as an ordinary program: store.py server|client|node|worn-node|reporter DEFECT."""

import json
import os
import signal
import socket
import sys
import time

role, defect = sys.argv[1:3]

# In real time there is no restart, so a node shows its defect after this many calls.
HEALTHY_CALLS = 40


def load():
    """Returns the stored keys, and whether the program has run before."""
    if not os.path.exists("keys"):
        save({})
        return {}, False
    if defect == "dies":
        os.kill(os.getpid(), signal.SIGSEGV)
    with open("keys") as file:
        return {} if defect == "forgets" else json.load(file), True


def save(keys):
    with open("new", "w") as file:
        json.dump(keys, file)
        file.flush()
        os.fsync(file.fileno())
    os.rename("new", "keys")
    os.fsync(os.open(".", os.O_RDONLY))


def server():
    keys, is_broken = load()
    udp = socket.socket(type=socket.SOCK_DGRAM)
    udp.bind(("", 7000))
    while is_broken and defect == "storms":
        udp.sendto(b"alarm", ("10.0.0.2", 9))
        time.sleep(0.1)
    while True:
        request, client = udp.recvfrom(99)
        if defect == "nothingruns" or (is_broken and defect == "hangs"):
            continue
        if request != b"read" and not (is_broken and defect == "errors"):
            keys["value"] = int(request)
            save(keys)
        udp.sendto(b"error" if is_broken and defect == "errors" else json.dumps(keys.get("value")).encode(), client)


def client():
    for count, line in enumerate(sys.stdin):
        if defect == "deadclient" and count == 3:
            return
        call = json.loads(line)
        with socket.socket(type=socket.SOCK_DGRAM) as udp:
            udp.settimeout(0.2)
            udp.sendto(b"read" if call["f"] == "read" else b"%d" % call["value"], ("10.0.0.1", 7000))
            try:
                reply = udp.recv(99)
                result = {"type": "fail"} if reply == b"error" else {"type": "ok", "value": json.loads(reply)}
            except OSError:
                result = {"type": "info"}
        print(json.dumps({"id": call["id"], **result}), flush=True)


def answer(keys, body):
    """Returns the reply to a request of Maelstrom's lin-kv."""
    key = str(body["key"])
    if body["type"] != "write" and key not in keys:
        return {"type": "error", "code": 20}
    if body["type"] == "read":
        return {"type": "read_ok", "value": keys[key]}
    if body["type"] == "cas" and keys[key] != body["from"]:
        return {"type": "error", "code": 22}
    keys[key] = body["value"] if body["type"] == "write" else body["to"]
    return {"type": body["type"] + "_ok"}


def node():
    keys, is_broken = ({}, False) if role == "worn-node" else load()
    for count, line in enumerate(sys.stdin):
        message = json.loads(line)
        me, body = message["dest"], message["body"]
        is_broken |= role == "worn-node" and count > HEALTHY_CALLS
        if is_broken and defect == "storms":
            print(json.dumps({"src": me, "dest": me, "body": {"type": "alarm"}}), flush=True)
        if body["type"] == "init":
            reply = {"type": "init_ok"}
        elif body["type"] == "alarm" or (is_broken and defect == "hangs"):
            continue
        elif is_broken and defect == "dies":
            sys.exit("the server dies")
        elif defect == "nothingruns" or (is_broken and defect == "errors"):
            reply = {"type": "error", "code": 11}
        else:
            reply = answer(keys, body)
            if role == "node":
                save(keys)
        reply["in_reply_to"] = body["msg_id"]
        print(json.dumps({"src": me, "dest": message["src"], "body": reply}), flush=True)


def reporter():
    lab = socket.create_connection(("127.0.0.1", int(sys.argv[-1])))
    if defect == "dies":
        sys.exit("the server dies")
    if defect == "hangs":
        time.sleep(600)
    if defect != "nothingruns":
        lab.sendall(b"END1;")
        lab.recv(2)


{"server": server, "client": client, "node": node, "worn-node": node, "reporter": reporter}[role]()
