"""Runs service.py on simulated hosts, and checks that its register is linearizable."""

from pathlib import Path
from typing import Any

import aiohttp
from service import Replica

from rumormill.asyncio import Host


class Server(Host):
    workload = "register"
    call_errors = (aiohttp.ClientError,)

    async def main(self) -> None:
        replicas = [f"n{number}:80" for number in self.cx.peers]
        await Replica(Path("/"), replicas, self.config["sync_directory"]).serve(80)

    async def call(self, f: str, value: Any) -> Any:
        async with aiohttp.request("GET" if f == "read" else "PUT", "http://localhost/value", json=value) as response:
            response.raise_for_status()
            return await response.json()
