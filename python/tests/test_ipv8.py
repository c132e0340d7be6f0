"""Our nodes and the lab with real pyipv8 peers, on loopback and without bootstrappers."""

import asyncio
import contextlib
import csv
import ctypes
import io
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from ipv8.community import Community
from ipv8.configuration import ConfigBuilder, Strategy, WalkerDefinition
from ipv8.lazy_community import lazy_wrapper
from ipv8.messaging.lazy_payload import VariablePayloadWID
from ipv8.messaging.payload_headers import GlobalTimeDistributionPayload as GlobalTime
from ipv8_service import IPv8

from rumormill.ipv8 import Lab

RUMORMILL = os.environ["RUMORMILL"]
CLONE_NEWNET = 0x40000000


@pytest.fixture(autouse=True)
def isolated(tmp_path, monkeypatch):
    """With root and `ip`, the test gets a network of its own. Later tests need the usual one, to install packages."""
    monkeypatch.chdir(tmp_path)
    if sys.platform != "linux":
        yield
        return
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net") as usual:
        if is_isolated := shutil.which("ip") and libc.unshare(CLONE_NEWNET) == 0:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        yield
        assert not is_isolated or libc.setns(usual.fileno(), CLONE_NEWNET) == 0


class Status(VariablePayloadWID):
    msg_id = 2
    format_list = ["raw"]  # noqa: RUF012
    names = ["text"]  # noqa: RUF012


class Board(Community):
    community_id = b"a board for the test"

    def __init__(self, settings):
        super().__init__(settings)
        self.statuses = set()
        self.add_message_handler(Status, self.on_status)

    @lazy_wrapper(GlobalTime, Status)
    def on_status(self, peer, _, status):
        self.statuses.add((key(peer), status.text.decode()))

    def members(self):
        return {key(peer) for peer in self.get_peers()}


def key(peer):
    return peer.public_key.key_to_bin()[-32:].hex()


async def their_peer(stack):
    builder = ConfigBuilder().clear_keys().clear_overlays().set_address("127.0.0.1").set_port(0)
    walkers = [WalkerDefinition(Strategy.RandomWalk, 20, {"timeout": 3.0})]
    builder.set_walker_interval(0.1).add_ephemeral_key("key").add_overlay("Board", "key", walkers, [], {}, [])
    ipv8 = IPv8(builder.finalize(), extra_communities={"Board": Board})
    await ipv8.start()
    stack.push_async_callback(ipv8.stop)
    (board,) = ipv8.overlays
    board.my_estimated_lan = board.my_estimated_wan = board.endpoint.get_address()
    return board


class OurPeer:
    def __init__(self, stack, bootstrap):
        join = f"{Board.community_id.hex()}@127.0.0.1:{bootstrap[1]}"
        options = ["--listen=127.0.0.1:0", "--step=200ms", "--json", f"--parent={os.getpid()}"]
        process = subprocess.Popen([RUMORMILL, "community", "join", join, *options], stdout=subprocess.PIPE)
        stack.enter_context(process)
        stack.callback(process.terminate)
        ready = json.loads(process.stdout.readline())
        self.key, self.http = ready["member"], ready["http"]
        self.address = ("127.0.0.1", int(ready["address"].split(":")[1]))

    def ask(self, *words):
        return json.loads(subprocess.check_output([RUMORMILL, "community", *words, "--json", "--server", self.http]))

    def members(self):
        return {it["member"] for it in self.ask("status")["candidates"] if it["category"] == "walk"}

    def texts(self):
        return {entry["author"]: entry["text"] for entry in self.ask("read")}


async def until(holds):
    for _ in range(600):
        if holds():
            return
        await asyncio.sleep(0.1)
    raise AssertionError("it never happened")


async def interoperate(stack):
    # A chain, in which each side must introduce the other's peers: theirs[0] - ours[0] - theirs[1] - ours[1].
    theirs = [await their_peer(stack), await their_peer(stack)]
    ours = [OurPeer(stack, peer.endpoint.get_address()) for peer in theirs]
    await until(lambda: ours[0].key in theirs[0].members())
    theirs[1].walk_to(ours[0].address)
    keys = [key(peer.my_peer) for peer in theirs] + [peer.key for peer in ours]
    for peer, own in zip(theirs + ours, keys, strict=True):
        await until(lambda peer=peer, own=own: peer.members() == set(keys) - {own})

    def has_arrived():
        ours[0].ask("post", "grüß dich", "--type=status")
        return all(peer.statuses == {(ours[0].key, "grüß dich")} for peer in theirs)

    await until(has_arrived)
    genuine = theirs[0].ezr_pack(Status.msg_id, GlobalTime(500), Status(b"genuine"))
    forged = theirs[0].ezr_pack(Status.msg_id, GlobalTime(501), Status(b"genuine")).replace(b"genuine", b"forgery")
    request = theirs[0].create_introduction_request(ours[0].address)
    for packet in [forged, request[:-1] + bytes([request[-1] ^ 1]), genuine]:
        for address in [ours[0].address, theirs[1].endpoint.get_address()]:
            theirs[0].endpoint.send(address, packet)
    # The second of our peers gets it only by synchronization.
    await until(lambda: ours[1].texts() == {ours[0].key: "grüß dich", keys[0]: "genuine"})
    assert ours[0].ask("status")["dropped"]["forged"] == 2
    await until(lambda: (keys[0], "genuine") in theirs[1].statuses)
    assert theirs[1].statuses == {(ours[0].key, "grüß dich"), (keys[0], "genuine")}


def test_two_of_theirs_and_two_of_ours_verify_and_introduce_each_other():
    async def main():
        async with contextlib.AsyncExitStack() as stack:
            await interoperate(stack)

    asyncio.run(main())


def test_the_lab_launches_an_unmodified_community():
    experiment = Path(__file__).parents[2] / "examples/ipv8/ipv8-flood.star"
    environment = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    report = json.loads(subprocess.check_output([RUMORMILL, "run", experiment, "--json"], env=environment))
    assert (report["outcome"], report["targets"]["messages"]["met"]) == ("completed", 10)
    table = subprocess.check_output([RUMORMILL, "export", report["run"], "--format=csv"], text=True)
    sent = [row for row in csv.DictReader(io.StringIO(table)) if row["kind"] == "sent"]
    assert {row["community"] for row in sent} == {"FloodCommunity"}
    assert {row["peer"] for row in sent} == {row["other"] for row in sent} == {str(peer) for peer in range(1, 11)}


def test_the_adapter_refuses_bootstrappers_and_names_a_missing_lab():
    class Public:
        bootstrappers = ("a tracker",)

    with pytest.raises(ValueError, match="empty list of bootstrappers"):
        Lab(None, None).watch(Public())
    with pytest.raises(ConnectionError, match="rumormill lab --reporter 1"):
        asyncio.run(Lab.connect(1))
