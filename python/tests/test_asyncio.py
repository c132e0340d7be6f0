"""Unmodified asyncio programs, each life of each host in a process of its own."""

import os
import re
import socket
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from asyncio_hosts import CRASHES, ECHO, STORE, needs_linux, script, write_experiment

from rumormill.testing import explore, run

pytestmark = needs_linux

EXAMPLES = Path(__file__).parents[2] / "examples"

RESTART = 'at("500ms", crash(1)), at("600ms", restart(1)), at("2s", wait())'


@pytest.fixture
def experiment(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return write_experiment


def test_globals_belong_to_one_life_of_one_host_and_a_module_runs_again_at_each_start(experiment, tmp_path):
    (tmp_path / "node.py").write_text(
        "import socket, uuid\nstarts, NAME, ID = [], socket.gethostname(), uuid.uuid4()\n"
    )
    source = """
import node
with open("starts", "a") as file:
    print(node.ID, file=file, flush=True)
    os.fsync(file)

class Node(Host):
    async def main(self):
        node.starts.append(1)
        assert (node.starts, node.NAME) == ([1], f"n{self.me}")
        self.ids = open("starts").readlines()

    @eventually
    def each_start_has_drawn_its_own_id(hosts):
        return len({it for host in hosts.values() for it in host.ids}) == 3
"""
    assert run(experiment(source, RESTART, 2))["outcome"] == "completed"
    assert not (tmp_path / "starts").exists()


@pytest.fixture
def libraries(tmp_path, monkeypatch):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "venv"], check=True)
    monkeypatch.setenv("RUMORMILL_PYTHON", str(tmp_path / "venv/bin/python"))
    return next(tmp_path.glob("venv/lib/*/site-packages"))


def test_a_property_of_several_hosts_gets_no_verdict_from_the_globals_of_a_library(experiment, libraries):
    (libraries / "election.py").write_text("leaders = []\ndef count(): return len(leaders)\n")
    source = "import election\n" + script("election.leaders += [1, 2]")
    source += "    @eventually\n    def one_leads(hosts): return election.count() <= 1"
    with pytest.raises(RuntimeError, match=r"reads the global variable election\.leaders"):
        explore(experiment(source))


def test_libraries_are_imported_once_unless_they_draw_random_numbers(experiment, libraries):
    (libraries / "plain.py").write_text("import os\nMODE, PROCESS = os.environ['MODE'], os.readlink('/proc/self')\n")
    (libraries / "drawing.py").write_text("import plain, random\nID = random.random()\n")
    (libraries / "indirect.py").write_text("from drawing import ID\n")
    source = """
os.environ["MODE"] = "set before the import"
import indirect, plain

class Node(Host):
    async def main(self):
        assert plain.MODE == "set before the import"
        self.importer, self.id = plain.PROCESS, indirect.ID
        await asyncio.sleep(1)

    @eventually
    def only_the_plain_one_is_shared(hosts):
        assert hosts[1].importer == hosts[2].importer and hosts[1].id != hosts[2].id
"""
    with pytest.warns(UserWarning, match="each start of a host imports drawing again"):
        assert run(experiment(source, RESTART, 2))["outcome"] == "completed"


def test_sqlite_tls_child_processes_and_signals_work_and_nothing_real_is_reached(experiment, tmp_path, monkeypatch):
    monkeypatch.setenv("GREETING", "hello")
    monkeypatch.setenv("SECRET", "hidden")
    with socket.create_server(("127.0.0.1", 0)) as real:
        source = "import signal, sqlite3, ssl\nsqlite3.connect('early.db').execute('create table t(n)')\n" + script(f"""
assert os.environ["GREETING"] == "hello" and "hidden" not in os.environ.values()
assert await error_of(asyncio.open_connection(*{real.getsockname()})) is ConnectionRefusedError
sqlite3.connect("{tmp_path}/real.db").execute("create table t(n)")
assert subprocess.run(["ls", "early.db"]).returncode == 0

server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl._create_unverified_context()
for side in (server, client):
    side.maximum_version = ssl.TLSVersion.TLSv1_2
    side.set_ciphers("AECDH-AES128-SHA:@SECLEVEL=0")
await asyncio.start_server(lambda _, writer: writer.write(b"hi"), port=443, ssl=server)
reader, writer = await asyncio.open_connection("localhost", 443, ssl=client)
assert await reader.read(2) == b"hi"

asyncio.get_running_loop().add_signal_handler(signal.SIGUSR1, (signalled := asyncio.Event()).set)
os.kill(os.getpid(), signal.SIGUSR1)
await signalled.wait()
""")
        assert run(experiment(source))["outcome"] == "completed"
    assert not list(tmp_path.glob("*.db"))


def test_a_credential_that_a_host_inherits_is_masked_in_its_log(experiment, monkeypatch):
    monkeypatch.setenv("DB_URL", "postgres://app:hush-hush@db:5432/shop")
    file = experiment(script('print("uses", os.environ["DB_URL"], flush=True)'))
    logs = subprocess.run([os.environ["RUMORMILL"], "logs", file], capture_output=True, text=True, check=True).stdout
    assert "uses postgres://app:***@db:5432/shop" in logs


def test_the_top_level_of_a_file_cannot_change_real_files_or_use_the_network(experiment, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as real:
        for line in (f"open('{tmp_path}/real', 'w')", f"socket.create_connection({real.getsockname()})"):
            with pytest.raises(RuntimeError, match=r"(?s)PermissionError.*move this into `main`"):
                run(experiment(f"{line}\n{script('pass')}"))
    assert not (tmp_path / "real").exists()


def test_a_stream_arrives_whole_under_network_faults(experiment):
    client = script("""
reader, writer = await asyncio.open_connection("n1", 7)
writer.write(sent := random.randbytes(300_000))
writer.write_eof()
assert await reader.read() == sent
""")
    faults = 'at("0s", nemesis("2s", kinds = ["loss", "delay", "duplicate", "partition", "pause"]))'
    assert explore(experiment(client + ECHO, faults, 2), range(1, 3))["summary"]["dropped"] > 0


def test_a_store_that_syncs_passes_and_a_missing_fsync_is_explained_and_saved(experiment):
    store = STORE.replace('os.open("/"', 'os.open("."')
    assert "linearizable" in explore(experiment(store, CRASHES), range(1, 4))["checked"]
    with pytest.raises(AssertionError, match=r"(?s)linearizable was violated.*writes .*power") as failure:
        explore(experiment(store.replace("os.fsync(file)", "#"), CRASHES))
    saved = re.search(r'run\("(.*)"\)', str(failure.value))[1]
    with pytest.raises(AssertionError, match="linearizable was violated"):
        run(saved)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("1 / 0", r'(?s)hosts.py", line \d+, in main.*ZeroDivisionError'),
        ("asyncio.create_task(asyncio.sleep('x'))\nawait asyncio.sleep(1)", "(?s)never retrieved.*TypeError"),
        ("self.kept = asyncio.create_task(asyncio.sleep('x'))\nawait asyncio.sleep(1)", "(?s)awaited for 30 s.*Type"),
        ("threading.Thread(target=int, args=['x']).start()\nawait asyncio.sleep(1)", "ValueError"),
        (
            "async def late():\n    asyncio.get_running_loop().call_soon(int, 'x')\n    await asyncio.sleep(1)\n"
            "await asyncio.to_thread(asyncio.run, late())",
            "(?s)in callback.*ValueError",
        ),
        ("sys.exit(3)", "exited with the code 3"),
    ],
)
def test_a_failure_anywhere_fails_the_run(experiment, body, message):
    with pytest.raises(AssertionError, match=message):
        run(experiment(script(body)))


CHECK_THEN_ACT = """
import queue
lock, jobs, made = threading.Lock(), queue.Queue(), []
assert isinstance(lock, type(_thread.allocate_lock())) and isinstance(lock, threading.Lock)

def with_lock():
    with lock:
        is_made = bool(made)
    with lock:
        if not (made if {is_correct} else is_made):
            made.append(1)
    assert len(made) == 1, "both have passed the check"

def with_queue():
    try:
        jobs.empty() or jobs.get_nowait()
    except queue.Empty:
        assert {is_correct}, "both have passed the check"

for _ in range(5):
    made.clear()
    jobs.put(1)
    await asyncio.gather(asyncio.to_thread({act}), asyncio.to_thread({act}))
"""


@pytest.mark.parametrize("act", ["with_lock", "with_queue"])
def test_a_thread_can_lose_its_turn_before_it_takes_a_lock(experiment, act):
    def search(is_correct, seeds):
        body = "import _thread" + CHECK_THEN_ACT.format(act=act, is_correct=is_correct)
        explore(experiment(script(body)), seeds=seeds)

    search(True, range(1, 6))
    with pytest.raises(AssertionError, match="both have passed the check"):
        search(False, range(1, 61))


WORKERS = """
async def work():
    raise ValueError("the job is bad")

class Node(Host):
    async def main(self):
        self.next = asyncio.create_task(work())
        while True:
            await asyncio.sleep(5)
            task, self.next = self.next, asyncio.create_task(work())
            await asyncio.sleep(1)
            await error_of(task)
"""


def test_a_run_waits_for_a_failed_task_to_be_awaited_even_if_there_always_is_one(experiment):
    assert run(experiment(WORKERS, 'at("1s", wait())'))["outcome"] == "completed"


CANCELS = """
async def work():
    {}

class Node(Host):
    must_return = True

    async def main(self):
        task = asyncio.create_task(work())
        await asyncio.sleep(1)
        assert not task.cancel()
        {}
"""


def test_cancelling_a_failed_task_discards_only_an_exception_that_was_raised_on_purpose(experiment):
    with pytest.raises(AssertionError, match="KeyError: 'term'"):
        run(experiment(CANCELS.format("dict()['term']", "pass")))
    for work, afterwards in [("raise KeyError('term')", "pass"), ("dict()['term']", "await error_of(task)")]:
        assert run(experiment(CANCELS.format(work, afterwards)))["outcome"] == "completed"


def test_a_later_crash_does_not_hide_a_failed_task(experiment):
    source = WORKERS.replace("while True", "while False")
    with pytest.raises(AssertionError, match=r"(?s)awaited for 30 s.*the job is bad"):
        run(experiment(source, 'at("40s", crash(1)), at("41s", wait())'))


def test_a_search_is_inconclusive_if_crashes_keep_it_from_seeing_a_failed_task_awaited(experiment):
    source = CANCELS.format("dict()['term']", "await error_of(task)").replace("must_return = True", "")
    crash = 'at("500ms", crash(1)), at("2s", wait())'
    with pytest.raises(AssertionError, match=r"inconclusive.*await the task work .* KeyError at hosts.py:\d+"):
        explore(experiment(source.replace("dict()[", "socket.gethostname() == 'n2' or dict()["), crash, 2), range(1, 3))
    assert "no_task_has_failed" in explore(experiment(source, crash, 2), range(1, 3))["checked"]


FUTURES = """
import concurrent.futures, errno, gc
pool, loop = concurrent.futures.ThreadPoolExecutor(), asyncio.get_running_loop()
def slip(seconds=0):
    time.sleep(seconds)
    dict()["term"]
"""


@pytest.mark.parametrize(
    "body",
    [
        "self.kept = loop.run_in_executor(None, slip)\nawait asyncio.sleep(1)\nself.kept.cancel()",
        "self.kept = asyncio.Future()\ngc.collect()\nself.kept.set_exception(KeyError('term'))",
        "pool.submit(slip)",
        "kept = pool.submit(slip)\nawait asyncio.sleep(1)\nkept.cancel()",
        "asyncio.run_coroutine_threadsafe(asyncio.to_thread(slip), loop)",
    ],
)
def test_an_exception_that_stays_in_a_future_fails_the_run(experiment, body):
    with pytest.raises(AssertionError, match=r"(?s)failed future that nothing has awaited.*KeyError: 'term'"):
        run(experiment(script(f"{FUTURES}{body}\nawait asyncio.sleep(1)")))


def test_a_future_that_is_retrieved_late_or_given_up_is_not_blamed(experiment):
    body = """
late, asked, wrapped = pool.submit(slip), pool.submit(slip), loop.run_in_executor(pool, slip)
plain, unwanted, gathered = asyncio.Future(), asyncio.Future(), asyncio.gather(asyncio.sleep(99))
for future in (plain, unwanted):
    future.set_exception(KeyError("term"))
stream = asyncio.StreamReaderProtocol(asyncio.StreamReader())
stream.connection_lost(OSError(errno.EHOSTUNREACH, "no route"))
await error_of(asyncio.wait_for(asyncio.to_thread(slip, 2), 1))
await error_of(asyncio.to_thread(list, pool.map(slip, [1, 0, 2])))
await error_of(asyncio.to_thread(pool.submit(slip, 1).result))
await asyncio.sleep(10)
unwanted.cancel(), gathered.cancel(), asked.exception()
for awaitable in (asyncio.to_thread(late.result), wrapped, plain):
    assert await error_of(awaitable) is KeyError
asyncio.gather(asyncio.sleep(99)).cancel()
await asyncio.sleep(1)
gc.collect()

loop.set_exception_handler(lambda *_: None)
cycle = [loop.run_in_executor(pool, slip)]
cycle.append(cycle)
await asyncio.sleep(1)
del cycle
await asyncio.sleep(35)
"""
    assert "no_task_has_failed" in explore(experiment(script(FUTURES + body)), range(1, 4))["checked"]


def test_a_shutdown_runs_the_handler_of_sigterm(experiment):
    source = """
import signal
class Node(Host):
    async def main(self):
        asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, (stopped := asyncio.Event()).set)
        await stopped.wait()
        raise ValueError("the shutdown is broken")
"""
    with pytest.raises(AssertionError, match="the shutdown is broken"):
        run(experiment(source, 'at("1s", shutdown(1)), at("2s", restart(1)), at("3s", wait())'))


def test_the_order_of_ready_sockets_varies_but_that_of_callbacks_does_not(experiment):
    source = script("""
loop, order = asyncio.get_running_loop(), []
for number in range(9):
    loop.call_soon(order.append, number)
pairs = [socket.socketpair() for _ in range(3)]
for number, (ours, theirs) in enumerate(pairs, 9):
    theirs.send(b"x")
    loop.add_reader(ours, lambda ours=ours, number=number: (ours.recv(1), order.append(number)))
await asyncio.sleep(1)
assert order[:9] == list(range(9)), "callbacks"
assert order[9:] == [9, 10, 11], "sockets"
""")
    with pytest.raises(AssertionError, match="AssertionError: sockets"):
        explore(experiment(source))


def test_isolate_is_still_accepted(experiment):
    assert run(experiment(script("pass"), more=", isolate = True"))["outcome"] == "completed"


def test_hosts_are_isolated_if_another_module_imports_their_class(experiment, tmp_path):
    file = experiment("starts = []\n" + script("starts.append(1)\nassert len(starts) == 1"), peers=2)
    (tmp_path / "hosts.py").rename("base.py")
    (tmp_path / "hosts.py").write_text("from base import Client")
    assert run(file)["outcome"] == "completed"


def test_a_plain_protocol_runs_although_its_file_imports_host(experiment):
    source = "from rumormill import Protocol\nclass Plain(Protocol):\n    def on_start(self, cx): cx.done()"
    assert run(experiment(source))["outcome"] == "completed"


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("class A(Host):\n    async def mian(self): pass", "A has no program"),
        (script("pass") + "    def on_timer(self, cx, timer): pass", "on_timer would never be called"),
        ("class A(Host):\n    def call(self, f, value): pass", "must be an async def"),
        (script("pass") + "    inherited_variables = 'PORT'", "inherited_variables must list names"),
    ],
)
def test_a_class_that_would_not_run_is_refused(experiment, source, message):
    with pytest.raises(RuntimeError, match=message):
        run(experiment(source))


def test_a_disk_can_fail(experiment):
    source = script('for _ in range(300):\n    open("f", "ab", 0).write(b"x")\n    await asyncio.sleep(0.01)')
    with pytest.raises(AssertionError, match="No space left on device"):
        explore(experiment(source, 'at("0s", nemesis("2s"))'), disk_errors=True)


@pytest.mark.parametrize(
    "read",
    [
        'os.environ["shop_size".upper()]',
        'os.getenvb(b"shop_size".upper()).decode()',
        "settings.SIZE",
        '[value for name, value in os.environ.items() if name.startswith("SHOP_")][0]',
    ],
)
def test_a_host_does_not_miss_a_variable_that_is_set(experiment, libraries, monkeypatch, read):
    (libraries / "settings.py").write_text("import os\nSIZE = os.environ.get('SHOP_SIZE')\n")
    monkeypatch.setenv("SHOP_SIZE", "seven")
    source = "import settings\n" * ("settings" in read) + script(f"assert len({read}) == 5")
    with pytest.raises(RuntimeError, match=r'inherited_variables = \["SHOP_SIZE"\]') as refusal:
        explore(experiment(source))
    assert "seven" not in str(refusal.value)
    assert run(experiment(source + '    inherited_variables = ["shop_size".upper()]'))["outcome"] == "completed"


def test_unrelated_variables_change_no_run(experiment, monkeypatch):
    body = 'assert not os.getenv("absent".upper()) and not os.getenv("term".upper())\nprint(dict(os.environ), id([]))'
    file = experiment(script(body))
    before = run(file)["digest"]
    monkeypatch.setenv("UNRELATED", "x" * 999)
    monkeypatch.setenv("TERM", "xterm")
    assert run(file)["digest"] == before


@pytest.mark.parametrize(
    ("example", "checked"), [("asyncio/aiohttp-register.star", "linearizable"), ("ipv8/simulated.star", "all_have_all")]
)
def test_an_example_passes_and_repeats_its_digests_in_fresh_processes(tmp_path, monkeypatch, example, checked):
    monkeypatch.chdir(tmp_path)
    with ThreadPoolExecutor(2) as pool:
        reports = list(pool.map(lambda seed: run(EXAMPLES / example, seed=seed, peers=3), [2, 2, 3, 3]))
    digests = [report["digest"] for report in reports]
    assert digests[0] == digests[1] != digests[2] == digests[3]
    assert checked in reports[0]["checks"]


def test_a_search_of_the_aiohttp_example_checks_linearizability(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert "linearizable" in explore(EXAMPLES / "asyncio/aiohttp-register.star", range(2, 4))["checked"]


def test_one_line_restarts_a_host_whose_main_fails(experiment):
    source = script('open("starts", "a").write("x")\nassert len(open("starts").read()) == 3')
    with pytest.raises(AssertionError, match='restart_policy = "on-failure"'):
        explore(experiment(source, 'at("2s", wait())'))
    assert run(experiment(source + '    restart_policy = "on-failure"'))["outcome"] == "completed"


@pytest.mark.parametrize("ending", ["sys.exit(1)", "await task"])
def test_a_host_that_is_restarted_leaves_no_failed_task_behind(experiment, ending):
    source = script(f"""
async def connect(): raise ConnectionRefusedError
if not os.path.exists("begun"):
    open("begun", "w").close()
    if "task" in "{ending}": task = asyncio.create_task(connect())
    await asyncio.sleep(1)
    {ending}
""")
    assert explore(experiment(source + '    restart_policy = "on-failure"'), range(1, 2))["held"] == 1


def test_one_line_allows_the_exception_of_a_task(experiment):
    source = script("async def request(): raise KeyError\nasyncio.create_task(request())\nawait asyncio.sleep(1)")
    with pytest.raises(AssertionError, match="allow_task_errors = True"):
        explore(experiment(source))
    assert run(experiment(source + "    allow_task_errors = True"))["outcome"] == "completed"


def test_an_import_changes_no_mode_and_no_time_of_a_real_file(experiment, tmp_path):
    (real := tmp_path / "real").touch(0o600)
    before = real.stat()
    source = (
        f"import contextlib\nwith contextlib.suppress(OSError): os.utime('{real}', (1, 1)); os.chmod('{real}', 0o777)\n"
    )
    run(experiment(source + script("pass")))
    assert (real.stat().st_mode, real.stat().st_mtime) == (before.st_mode, before.st_mtime)
