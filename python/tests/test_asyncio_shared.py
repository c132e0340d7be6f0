"""The deprecated mode in which asyncio hosts share one process."""

import socket

import pytest
from asyncio_hosts import CRASHES, ECHO, STORE, needs_linux, script, write_experiment

from rumormill.testing import explore, run

pytestmark = [needs_linux, pytest.mark.filterwarnings("ignore:the hosts share their globals")]


@pytest.fixture
def experiment(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return write_experiment


def test_a_stream_has_back_pressure_and_arrives_whole_under_network_faults(experiment):
    client = script("""
reader, writer = await asyncio.open_connection("n1", 7)
writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 16)
writer.write(sent := random.randbytes(1_200_000))
writer.write_eof()
assert await error_of(asyncio.wait_for(writer.drain(), 1)) is asyncio.TimeoutError
assert await reader.read() == sent
""")
    faults = 'at("0s", nemesis("2s", kinds = ["loss", "delay", "duplicate", "partition", "pause"]))'
    # The buffers of a server that reads at once would grow to hold everything.
    late_echo = ECHO.replace("    while data", "    await asyncio.sleep(4)\n    while data")
    faults += ', at("3500ms", nemesis("1s", kinds = ["loss", "delay", "duplicate", "partition"]))'
    assert explore(experiment(client + late_echo, faults, 2), range(1, 3))["summary"]["dropped"] > 0


def test_sockets_names_and_crashes_look_as_on_linux(experiment):
    client = script("""
assert socket.gethostname() == "n2"
assert await error_of(asyncio.open_connection("n1", 8)) is ConnectionRefusedError
assert await error_of(asyncio.open_connection("example.org", 80)) is socket.gaierror
assert await error_of(asyncio.open_connection("192.0.2.1", 80)) is OSError
reader, writer = await asyncio.open_connection("n1", 7, family=socket.AF_INET6)
assert writer.get_extra_info("peername")[:2] == ("fd00::1", 7)
with socket.create_connection(("n1", 7), timeout=0.5) as plain:
    plain.sendall(b"blocking\\n")
    assert plain.makefile("rb").readline() == b"blocking\\n"
    assert await error_of(asyncio.to_thread(plain.recv, 1)) is TimeoutError

class Inbox(asyncio.DatagramProtocol, asyncio.Queue):
    def datagram_received(self, *arrival):
        self.put_nowait(arrival)

transport, inbox = await asyncio.get_running_loop().create_datagram_endpoint(Inbox, ("localhost", 9))
transport.sendto(b"loop", ("127.0.0.1", 9))
assert await inbox.get() == (b"loop", ("127.0.0.1", 9))
await asyncio.sleep(3)
writer.write(b"after the crash")
assert await error_of(reader.read()) is ConnectionResetError
""")
    assert run(experiment(client + ECHO, 'at("2s", crash(1)), at("2500ms", restart(1))', 2))["outcome"] == "completed"


def test_time_is_virtual_and_only_the_wall_clock_jumps(experiment):
    source = script("""
start, wall = time.monotonic(), datetime.datetime.now(datetime.timezone.utc)
assert (wall.year, time.gmtime().tm_year) == (2025, 2025)
await asyncio.gather(*[asyncio.to_thread(time.sleep, 2) for _ in range(3)])
assert 2 <= time.monotonic() - start < 2.01
assert 102 <= time.time() - wall.timestamp() < 102.01
while time.monotonic() - start < 3:
    pass
while time.monotonic() - start < 4:
    await asyncio.sleep(0)
""")
    assert run(experiment(source, 'at("1s", clock(1, offset = "100s"))'))["outcome"] == "completed"


def test_threads_and_files_work_and_leave_the_real_disk_alone(experiment, tmp_path):
    source = script("""
lock, folder = threading.Lock(), pathlib.Path(tempfile.mkdtemp())

def append(text):
    with lock, open(folder / "log", "a") as file:
        for letter in text:
            file.write(letter)
            file.flush()
            os.fsync(file)

(thread := threading.Thread(target=append, args=["aa"])).start()
await asyncio.gather(asyncio.to_thread(append, "bb"), asyncio.to_thread(append, "cc"))
thread.join()
text = (folder / "log").read_text()
assert sorted([text[:2], text[2:4], text[4:]]) == ["aa", "bb", "cc"] and (folder / "log").stat().st_size == 6
shutil.copyfile(folder / "log", "copy")
shutil.rmtree(folder)
assert sorted(os.listdir()) == ["copy", "tmp"] and not os.listdir("/tmp") and not os.path.exists("/etc")
assert pathlib.Path(asyncio.__file__).read_text()
""")
    assert run(experiment(source))["outcome"] == "completed"
    assert not (tmp_path / "copy").exists()


def test_randomness_and_sets_of_tasks_depend_only_on_the_seed_and_each_run_starts_afresh(experiment):
    source = "starts = []\n" + script("""
starts.append(1)
done, _ = await asyncio.wait([asyncio.create_task(asyncio.sleep(0, number)) for number in range(20)])
noise = [it.result() for it in done], random.random(), random.Random().random(), uuid.uuid4(), time.time_ns(), starts
socket.socket(type=socket.SOCK_DGRAM).sendto(repr(noise).encode(), (f"n{3 - self.me}", 1))
assert len(starts) <= 2
await asyncio.sleep(1)
""")
    file = experiment(source, peers=2)
    assert run(file, seed=1)["digest"] == run(file, seed=1)["digest"] != run(file, seed=2)["digest"]
    assert explore(file, range(1, 6))["summary"]["seeds"] == 5


def test_a_host_can_have_its_own_copy_of_a_module(experiment, tmp_path):
    (tmp_path / "counter.py").write_text("starts = []\n")
    source = script("""
self.import_module("counter").starts.append(self.me)
await asyncio.sleep(1)
import counter
assert counter.starts == [self.me]
""")
    assert run(experiment(source, 'at("500ms", crash(1)), at("600ms", restart(1))', 2))["outcome"] == "completed"


def test_a_store_that_syncs_survives_power_cuts(experiment):
    assert "linearizable" in explore(experiment(STORE, CRASHES), range(1, 11))["checked"]


@pytest.mark.parametrize(("omitted", "lost"), [("os.fsync(file)", "write"), ("os.fsync(os.open", "rename")])
def test_a_missing_fsync_is_found_shrunk_and_explained(experiment, omitted, lost):
    with pytest.raises(AssertionError, match=f"(?s)linearizable was violated.*{lost}s .*power"):
        explore(experiment(STORE.replace(omitted, "#"), CRASHES))


def test_a_disk_can_fail(experiment):
    source = script('for _ in range(300):\n    open("f", "ab", 0).write(b"x")\n    await asyncio.sleep(0.01)')
    with pytest.raises(AssertionError, match="No space left on device"):
        explore(experiment(source, 'at("0s", nemesis("2s"))'), disk_errors=True)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("1 / 0", r'(?s)hosts.py", line \d+, in main.*ZeroDivisionError'),
        ("asyncio.create_task(asyncio.sleep('x'))\nawait asyncio.sleep(1)", "(?s)never retrieved.*TypeError"),
        (
            "self.kept = asyncio.create_task(asyncio.sleep('x'))\nawait asyncio.sleep(1)",
            "(?s)no_task_has_failed.*TypeE",
        ),
        ("asyncio.get_running_loop().call_soon(int, 'x')\nawait asyncio.sleep(1)", "(?s)in callback.*ValueError"),
        ("sys.exit(3)", "exited with the code 3"),
        ("os.abort()", "ended with signal 6"),
        ("while True: pass", "(?s)did not reply in time.*while True: pass"),
    ],
)
def test_a_failure_anywhere_fails_the_run(experiment, body, message):
    with pytest.raises(AssertionError, match=message):
        run(experiment(script(body), more=', timeout = "2s"' * ("while" in body)))


@pytest.mark.parametrize(
    ("call", "name"),
    [
        ("subprocess.run(['touch', 'real'])", "subprocess.Popen"),
        ("__import__('io').FileIO('real', 'w')", "the real file 'real'"),
        ("__import__('sqlite3').connect('real')", "sqlite3.connect"),
        ("__import__('_socket').socket()", "socket.__new__"),
        ("socket.socket(socket.AF_UNIX)", "a Unix socket"),
    ],
)
def test_what_is_not_simulated_is_refused_by_name_and_cannot_be_caught(experiment, tmp_path, call, name):
    with pytest.raises((AssertionError, RuntimeError), match=f"n1 used {name}.*not simulated"):
        run(experiment(script(f"try:\n    {call}\nexcept BaseException:\n    pass")))
    assert not (tmp_path / "real").exists()


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("class A(Host):\n    async def mian(self): pass", "A has no program"),
        (script("pass") + "    def on_timer(self, cx, timer): pass", "on_timer would never be called"),
        ("class A(Host):\n    def call(self, f, value): pass", "must be an async def"),
    ],
)
def test_a_class_that_would_not_run_is_refused(experiment, source, message):
    with pytest.raises(RuntimeError, match=message):
        run(experiment(source))


def test_hosts_share_globals_and_a_warning_says_so(experiment):
    source = "starts = []\n" + script("starts.append(1)\nawait asyncio.sleep(1)\nassert len(starts) == 2")
    with pytest.warns(UserWarning, match="share their globals.*isolate = True"):
        assert run(experiment(source, peers=2))["outcome"] == "completed"


@pytest.mark.parametrize(
    "call",
    [
        "libc.open(b'real', os.O_CREAT | os.O_WRONLY, 0o600)",
        "libc.mkdir(b'real', 0o700)",
        "libc.sendto(libc.socket(2, 2, 0), b'x', 1, 0, ADDRESS, 16)",
    ],
)
def test_an_extension_module_is_stopped_at_the_real_disk_and_network(experiment, tmp_path, call):
    with socket.socket(type=socket.SOCK_DGRAM) as real:
        real.bind(("127.0.0.1", 0))
        real.setblocking(False)
        address = b"\2\0" + real.getsockname()[1].to_bytes(2, "big") + socket.inet_aton("127.0.0.1") + bytes(8)
        imports = f"import ctypes\nlibc, ADDRESS = ctypes.CDLL(None), {address}\n"
        with pytest.raises(RuntimeError, match=r"an extension module was stopped.*isolate = True"):
            explore(experiment(imports + script(call)))
        with pytest.raises(BlockingIOError):
            real.recv(1)
    assert not (tmp_path / "real").exists()
