"""A replicated register over HTTP (ABD), which knows nothing of the simulator.

Usage: python3 service.py PORT FOLDER REPLICA...    Each replica is a host and a port, such as localhost:8001.
"""

import asyncio
import json
import os
import sys
import uuid
from pathlib import Path
from typing import Any

from aiohttp import ClientError, ClientSession, ClientTimeout, web


class Replica:
    def __init__(self, folder: Path, replicas: list[str], syncs_directory: bool = True) -> None:
        self.file, self.replicas, self.syncs_directory = folder / "register", replicas, syncs_directory
        self.sync_directory()  # A process that was killed may have left a rename that a power cut could still undo.
        # A counter, a tie-breaker and the value.
        self.stored: list[Any] = json.loads(self.file.read_text()) if self.file.exists() else [0, "", None]
        self.lock = asyncio.Lock()

    def save(self, version: list[Any]) -> None:
        with open(temporary := self.file.with_suffix(".new"), "w") as file:
            json.dump(version, file)
            file.flush()
            os.fsync(file)
        temporary.replace(self.file)
        self.sync_directory()

    def sync_directory(self) -> None:
        if self.syncs_directory:
            os.fsync(directory := os.open(self.file.parent, os.O_RDONLY))
            os.close(directory)

    async def exchange(self, request: web.Request) -> web.Response:
        """Stores a version if it is newer, and replies with the newest."""
        version = await request.json()
        async with self.lock:
            if version[:2] > self.stored[:2]:
                await asyncio.to_thread(self.save, version)
                self.stored = version
            return web.json_response(self.stored)

    async def quorum(self, version: list[Any]) -> list[Any]:
        """Sends a version to all replicas, and returns the newest that a majority has."""

        async def ask(replica: str) -> Any:
            try:
                async with self.http.post(f"http://{replica}/version", json=version) as response:
                    return await response.json()
            except (ClientError, asyncio.TimeoutError):
                return None

        replies: list[Any] = []
        for reply in asyncio.as_completed([asyncio.create_task(ask(replica)) for replica in self.replicas]):
            replies += filter(None, [await reply])
            if 2 * len(replies) > len(self.replicas):
                return list(max(replies, key=lambda it: it[:2]))
        raise web.HTTPServiceUnavailable

    async def value(self, request: web.Request) -> web.Response:
        version = await self.quorum([0, "", None])
        if request.method == "PUT":
            version = [version[0] + 1, uuid.uuid4().hex[:8], await request.json()]
        await self.quorum(version)
        return web.json_response(version[2])

    async def serve(self, port: int) -> None:
        app = web.Application()
        app.add_routes([web.post("/version", self.exchange), web.route("*", "/value", self.value)])
        await (runner := web.AppRunner(app)).setup()
        async with ClientSession(timeout=ClientTimeout(total=1)) as self.http:
            await web.TCPSite(runner, "0.0.0.0", port).start()
            await asyncio.Event().wait()


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    asyncio.run(Replica(Path(sys.argv[2]), sys.argv[3:]).serve(int(sys.argv[1])))
