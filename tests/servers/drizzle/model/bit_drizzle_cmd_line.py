"""A model of a BitDrizzle node and its command line, for the tests that run without BitDrizzle's source.

It shares no code with Rumormill's node, and has the original's limits: each port serves one connection at a time with
one read, a value ends at its first `|`, and nothing is replicated, handed over or repaired.
"""

import contextlib
import hashlib
import socket
import threading

import config

LOCAL_OFFSET = config.base_local_port - config.base_peer_port
PORTS = range(config.base_peer_port, config.base_peer_port + config.net_size)


def node_id(port):
    return hashlib.md5(f"{config.host}{port}".encode()).hexdigest().upper()


def contact(port, separator):
    return separator.join([node_id(port), config.host, str(port)])


def ask(port, message):
    """Returns the reply, which is empty if there is none."""
    with contextlib.suppress(OSError), socket.create_connection((config.host, port)) as connection:
        connection.sendall(message.encode())
        return connection.recv(8192).decode()
    return ""


def ask_for_node(port, message):
    hashed, host, number = ask(port, message).split(":")
    assert (hashed, host) == (node_id(number), config.host)
    return int(number)


def serve(listener, size, handle):
    while True:
        connection, _ = listener.accept()
        with connection, contextlib.suppress(OSError, ValueError):
            connection.sendall(handle(connection.recv(size).decode().split("|")).encode())


class Node:
    """Nodes are known by their ports."""

    def __init__(self):
        for port in PORTS:
            with contextlib.suppress(OSError):
                listeners = [socket.create_server((config.host, port + offset)) for offset in (0, LOCAL_OFFSET)]
                break
        self.port = self.predecessor = self.successor = self.entry = port
        self.sender = f"{config.host}|{port}"
        self.values = {}
        for arguments in zip(listeners, (8192, 2048), (self.on_peer, self.on_local), strict=True):
            threading.Thread(target=serve, args=arguments, daemon=True).start()

    def route(self, key, start):
        """Returns the nodes that an iterative lookup asks. The last one owns the key."""
        asked = [start]
        while (answer := ask_for_node(asked[-1], f"LOOKUP|{key}|{self.sender}")) != asked[-1]:
            asked.append(answer)
        return asked

    def on_peer(self, fields):
        match fields:
            case ["FIND_PEER"]:
                return f"{config.host}:{self.port}"
            case ["LOOKUP", key, _, _]:
                low, high = node_id(self.predecessor), node_id(self.port)
                is_owner = low < key <= high if low < high else (key > low or key <= high)
                return contact(self.port if is_owner else self.successor, ":")
            case ["INSERT", _, _, port]:
                old, new = self.predecessor, int(port)
                if old == self.successor == self.port:
                    self.successor = self.entry = new
                elif ask(old, f"UPDATE_SUCC|{contact(new, '|')}") != "UPDATED_SUCC_OK":
                    return ""
                self.predecessor = new
                return contact(old, ":")
            case ["UPDATE_PRED", _, _, port]:
                self.predecessor = int(port)
                return "UPDATED_PRED_OK"
            case ["UPDATE_SUCC", _, _, port]:
                self.successor = int(port)
                return "UPDATED_SUCC_OK"
            case ["WRITE_DATA", key, value, *_]:
                self.values[key] = value
                return "OK"
            case ["READ_DATA", key, _, _]:
                return self.values.get(key, "failed read")
        return "CMD NOT FOUND"

    def on_local(self, fields):
        match fields:
            case ["WRITE_DATA", key, value, *_]:
                ask(self.route(key, self.successor)[-1], f"WRITE_DATA|{key}|{value}|{self.sender}")
                return "OK"
            case ["READ_DATA", key]:
                return ask(self.route(key, self.entry)[-1], f"READ_DATA|{key}|{self.sender}")
        return "CMD NOT FOUND"

    def on_command(self, words):
        match words:
            case ["LL"]:
                return "The node is listening"
            case ["RI", "CSV"]:
                return f"{self.port},{contact(self.port, ',')}"
            case ["FN"]:
                replies = (ask(port, "FIND_PEER") for port in PORTS if port != self.port)
                self.entry = int(next(filter(None, replies)).split(":")[1])
                return f"Found network at: {config.host},{self.entry}"
            case ["JN"]:
                owner = self.route(node_id(self.port), self.entry)[-1]
                self.predecessor = ask_for_node(owner, f"INSERT|{contact(self.port, '|')}")
                self.successor = self.entry = owner
                return f"Joined at: {config.host},{owner}"
            case ["LN"]:
                assert ask(self.predecessor, f"UPDATE_SUCC|{contact(self.successor, '|')}")
                assert ask(self.successor, f"UPDATE_PRED|{contact(self.predecessor, '|')}")
                return "Left network"
            case ["SZ"]:
                return f"Total nodes in network: {1 + len(self.route(node_id(self.predecessor), self.successor))}"
            case ["RN", key]:
                return "got:\n" + self.on_local(["READ_DATA", key])
        raise ValueError(words)


node = Node()
while True:
    print(node.on_command(input("Enter a command or type H for help: ").split()))
