"""The register as an asyncio program."""

import asyncio
import json
import os
from pathlib import Path

from rumormill import Roles
from rumormill.asyncio import Host


class Server(Host):
    async def main(self):
        defect, file = self.config["defect"], Path("/value")
        has_restarted = file.exists()
        value = file.read_bytes() if has_restarted and defect != "forgets" else b"null\n"
        assert not (has_restarted and defect == "dies"), "the server dies"

        async def serve(reader, writer):
            nonlocal value
            request = await reader.readline()
            if defect == "nothingruns" or (has_restarted and defect == "hangs"):
                await reader.read()
            elif has_restarted and defect == "errors":
                writer.write(b"error\n")
            else:
                if request != b"read\n":
                    value = request
                    with file.open("wb", buffering=0) as stream:
                        stream.write(value)
                        os.fsync(stream.fileno())
                writer.write(value)
            writer.close()

        while has_restarted and defect == "storms":
            try:
                await asyncio.open_connection("n2", 9)
            except OSError:
                await asyncio.sleep(0.5)
        await asyncio.start_server(serve, "0.0.0.0", 7)


class Client(Host):
    async def call(self, f, value):
        if self.config["defect"] == "deadclient":
            await asyncio.Event().wait()
        reader, writer = await asyncio.wait_for(asyncio.open_connection("n1", 7), 0.2)
        try:
            writer.write(b"read\n" if f == "read" else b"%d\n" % value)
            reply = await asyncio.wait_for(reader.readline(), 0.2)
        finally:
            writer.close()
        if reply == b"error\n":
            raise ConnectionError
        return json.loads(reply)


class Both(Roles):
    workload = "register"
    roles = (Server, Client)

    @staticmethod
    def role(number, config):
        return Server if number == 1 else Client
