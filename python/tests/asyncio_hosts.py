"""Programs for the tests of asyncio hosts."""

import os
import sys
from pathlib import Path

import pytest

needs_linux = pytest.mark.skipif(
    (sys.platform, os.uname().machine) != ("linux", "x86_64"), reason="simulated hosts need Linux on x86-64"
)

HEADER = """
import asyncio, datetime, os, pathlib, random, shutil, socket, subprocess, sys, tempfile, threading, time, uuid
from rumormill import Roles, always, always_each, eventually, eventually_each, incremental
from rumormill.asyncio import Host

async def error_of(awaitable):
    return type((await asyncio.gather(awaitable, return_exceptions=True))[0])
"""

ECHO = """
async def echo(reader, writer):
    while data := await reader.read(1 << 16):
        writer.write(data)
        await writer.drain()
    writer.close()

class Server(Host):
    async def main(self):
        await asyncio.start_server(echo, port=7)

class Pair(Roles):
    roles = (Server, Client)

    @staticmethod
    def role(number, config):
        return Server if number == 1 else Client
"""


def write_experiment(source, faults="", peers=1, more=""):
    """Writes the hosts and their experiment to the working directory."""
    Path("hosts.py").write_text(HEADER + source)
    parameters = f'[count("peers", {peers}), flag("disk_errors", False)]'
    text = f'title = "t", protocol = python("hosts.py"{more}), topology = full(), parameters = {parameters}'
    Path("hosts.star").write_text(f"experiment({text}, faults = [{faults}])")
    return "hosts.star"


def script(body, name="Client"):
    lines = "".join(f"        {line}\n" for line in body.strip("\n").splitlines())
    return f"class {name}(Host):\n    must_return = True\n    async def main(self):\n{lines}"


STORE = """
class Store(Host):
    workload = "register"

    async def main(self):
        self.lock = asyncio.Lock()

    async def call(self, f, value):
        async with self.lock:
            if f == "read":
                return int(os.path.exists("value") and open("value").read().strip("\\0") or 0) or None
            with open("new", "w") as file:
                print(value, file=file, flush=True)
                os.fsync(file)
            os.rename("new", "value")
            os.fsync(os.open("/", os.O_RDONLY))
"""
CRASHES = 'at("0s", nemesis("300ms", kinds = ["crash"], settle = "100ms")), at("0s", clients(2, "300ms"))'
