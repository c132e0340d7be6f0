"""Speaks RESP to the nodes of a cluster. Unlike a cluster library, it never repeats a command that may have run."""

import binascii
import random
import socket
from collections.abc import Sequence
from typing import Any

from rumormill.client import Failed

PORT = 6379
SLOTS = 16384
TIMEOUT = 0.3
# A few round trips. Clients that wait longer for a dead node make hardly any calls during its failover.
CONNECT_TIMEOUT = 0.03
REDIRECTIONS = 4

Command = Sequence[object]


class Refused(Exception):
    """An error reply."""


def slot_of(tag: str) -> int:
    return binascii.crc_hqx(tag.encode(), 0) % SLOTS


def fields_of(info: str) -> dict[str, str]:
    return dict(line.split(":", 1) for line in info.splitlines() if ":" in line)


class Connection:
    def __init__(self, node: str) -> None:
        self.socket = socket.create_connection((node, PORT), CONNECT_TIMEOUT)
        self.socket.settimeout(TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.replies = self.socket.makefile("rb")

    def pipeline(self, commands: Sequence[Command]) -> list[Any]:
        """Errors are among the replies."""
        lines = []
        for command in commands:
            lines.append(f"*{len(command)}\r\n")
            lines.extend(f"${len(word)}\r\n{word}\r\n" for word in map(str, command))
        self.socket.sendall("".join(lines).encode())
        return [self.reply() for _ in commands]

    def reply(self) -> Any:
        line = self.replies.readline().decode("latin-1")
        if not line.endswith("\r\n"):
            raise ConnectionResetError("the node has closed the connection")
        kind, text = line[0], line[1:-2]
        if kind in "+-":
            return text if kind == "+" else Refused(text)
        number = int(text)
        if kind == ":":
            return number
        if number < 0:
            return None
        if kind == "*":
            return [self.reply() for _ in range(number)]
        data = self.replies.read(number + 2)
        if len(data) < number + 2:
            raise ConnectionResetError("the node has closed the connection")
        return data[:-2].decode("latin-1")


class Cluster:
    def __init__(self, nodes: Sequence[str]) -> None:
        self.nodes = nodes
        self.connections: dict[str, Connection] = {}
        # The node that last served each hash tag.
        self.owners: dict[str, str] = {}

    def pipeline(self, node: str, *commands: Command) -> list[Any]:
        # A connection is put back only if it owes no reply.
        connection = self.connections.pop(node, None) or Connection(node)
        replies = connection.pipeline(commands)
        self.connections[node] = connection
        return replies

    def ask(self, node: str, *command: object) -> Any:
        (reply,) = self.pipeline(node, command)
        if isinstance(reply, Refused):
            raise reply
        return reply

    def at_primary(self, tag: str, *commands: Command) -> tuple[str | None, Any]:
        """Runs a command or a transaction. Returns the primary's reign, unless that has just changed, and the reply."""
        node = self.owners.pop(tag, None) or random.choice(self.nodes)
        asking: list[Command] = []
        for _ in range(REDIRECTIONS):
            before, *replies, after = self.pipeline(node, ["CLUSTER", "INFO"], *asking, *commands, ["CLUSTER", "INFO"])
            error = next((it for it in (before, *replies, after) if isinstance(it, Refused)), None)
            if error is None:
                self.owners[tag] = node
                first, last = (fields_of(it)["cluster_my_epoch"] for it in (before, after))
                return f"{node} in epoch {first}" if first == last else None, replies[-1]
            kind, *words = str(error).split()
            if kind in ("CLUSTERDOWN", "TRYAGAIN"):
                break
            if kind not in ("MOVED", "ASK"):
                raise error
            node = words[1].rpartition(":")[0] or node
            asking = [["ASKING"]] if kind == "ASK" else []
        raise Failed

    def id_of(self, node: str, informant: str) -> str:
        """Looks a node up in another's table, as an operator does."""
        for id, address, *_ in map(str.split, self.ask(informant, "CLUSTER", "NODES").splitlines()):
            if (address.partition(":")[0] or informant) == node:
                return id
        raise Refused(f"{informant} does not know {node}")

    def shard(self, node: str, tag: str) -> list[str]:
        """The primary and the replicas of a hash tag, as one node sees them."""
        for first, last, *members in self.ask(node, "CLUSTER", "SLOTS"):
            if first <= slot_of(tag) <= last:
                return [it[0] or node for it in members]
        raise Refused(f"{node} knows no owner of {tag}")
