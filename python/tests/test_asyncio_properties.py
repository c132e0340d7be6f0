"""What the properties of asyncio hosts see, and what they may not read."""

import subprocess
import sys

import pytest
from asyncio_hosts import needs_linux, script, write_experiment

from rumormill.testing import explore, run

pytestmark = needs_linux

RESTART = 'at("500ms", crash(1)), at("600ms", restart(1)), at("2s", wait())'


@pytest.fixture
def experiment(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    return write_experiment


@pytest.fixture
def libraries(tmp_path, monkeypatch):
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", "venv"], check=True)
    monkeypatch.setenv("RUMORMILL_PYTHON", str(tmp_path / "venv/bin/python"))
    return next(tmp_path.glob("venv/lib/*/site-packages"))


COUNTER = """
seen = []
class Node(Host):
    def values(self):
        return seen

    async def main(self):
        self.count, self.task = 0, asyncio.current_task()
        while True:
            await asyncio.sleep(0.1)
            self.count += 1
            seen.append(self.count)
"""


@pytest.mark.parametrize(
    ("check", "message"),
    [
        ("@always_each\n    def few(self): return len(seen) < 3 and not self.task.done()", r"seen = \[1, 2, 3\]"),
        ("@always\n    def close(hosts): return len({it.count // 3 for it in hosts.values()}) <= 1", "close was viol"),
        (
            "@incremental\n    def grows(self, memory):\n"
            "        assert self.count >= memory.get(self.me, 0), 'it fell'\n        memory[self.me] = self.count",
            "it fell",
        ),
    ],
)
def test_properties_see_one_host_all_hosts_and_the_past(experiment, check, message):
    with pytest.raises(AssertionError, match=message):
        run(experiment(f"{COUNTER}    {check}", RESTART, 2))


@pytest.mark.parametrize(
    ("condition", "message"),
    [
        ("len(seen) < 3", "reads the global variable hosts.seen"),
        ("len(hosts[1].values()) < 3", "reads the global variable hosts.seen"),
        ("not hosts[1].task.done()", "holds gets no verdict: it uses a Task"),
        ("not pathlib.Path('leader').exists()", "it calls stat"),
        ("datetime.datetime.now().year > 0", "it calls datetime.now"),
        ("os.getenv('ROLE') != 'leader'", "it reads os.environ"),
        ("b'ROLE' not in dict(os.environb)", "it reads os.environ"),
        ("os.getcwd() != '/host'", "it calls getcwd"),
        ("threading.active_count() == 1", "it reads the list of threads"),
    ],
)
def test_a_property_of_several_hosts_gets_no_verdict_from_what_it_cannot_see(experiment, condition, message):
    source = f"{COUNTER}    @eventually\n    def holds(hosts): return {condition}"
    with pytest.raises(RuntimeError, match=message):
        explore(experiment(source, RESTART))


@pytest.mark.parametrize(
    ("change", "condition", "variable"),
    [
        ("shared.leader = 1", "not hasattr(shared, 'leader')", "shared.leader"),
        ("shared.Log.leader = 1", "not hasattr(shared.Log, 'leader')", "shared.Log.leader"),
        ("self.log.all().append(1)", "not hosts[1].log.all()", "shared.Log.all"),
    ],
)
def test_a_property_gets_no_verdict_from_an_added_variable_or_a_default_argument(
    experiment, tmp_path, change, condition, variable
):
    (tmp_path / "shared.py").write_text("class Log:\n    def all(self, entries=[]): return entries\n")

    def run_with(statement):
        source = "import shared\n" + script(f"self.log = shared.Log()\nawait asyncio.sleep(1)\n{statement}")
        return run(experiment(f"{source}    @eventually\n    def holds(hosts): return {condition}"))

    assert run_with("pass")["outcome"] == "completed"
    with pytest.raises(RuntimeError, match=f"reads the global variable {variable}"):
        run_with(change)


ELECTION = """
import functools, re
from time import time
leaders, terms, QUORUM, WORD = [], [], {"size": 2}, re.compile("n.")

@functools.cache
def registry(): return set()

class Role:
    def __init__(self, name): self.name = name

LEADER = Role("leader")

class Member:
    everyone, limit = [], 3
    def __init__(self):
        self.role = LEADER
        leaders.append(1), terms.append(1), self.everyone.append(1), registry().add(1)
    def __len__(self): return len(leaders)
    def count(self): return len(leaders)
    def count_terms(self): return len(terms)
    def ask(self, what): return getattr(self, f"count_{what}")()
    def registered(self): return len(registry())
    @property
    def is_sound(self): return QUORUM["size"] < self.limit and time() > 0 and bool(WORD.match("n1"))
"""

MEMBERS = """
import election
NAME = socket.gethostname()

class Node(Host):
    def __init__(self):
        class Log(tuple): pass
        self.member, self.log, self.logs = election.Member(), Log(), {Log()}

    async def main(self):
        self.task, self.tasks = asyncio.current_task(), asyncio.all_tasks()
        await asyncio.sleep(0.1)

    @eventually
    def holds(hosts):
        a, b = hosts.values()
"""


@pytest.fixture
def members(experiment, libraries):
    (libraries / "election.py").write_text(ELECTION)
    return lambda condition: experiment(f"{MEMBERS}        return {condition}", 'at("1s", wait())', 2)


@pytest.mark.parametrize(
    ("condition", "message"),
    [
        ("a.member.count() == 0", "election.leaders, of which each host"),
        ("len(a.member) == 0", "election.leaders, of which each host"),
        ("not a.member.everyone", "election.Member.everyone, of which each host"),
        ("a.member.registered() == 0", "election.registry, of which each host"),
        ("a.member.ask('terms') == 0", "election.terms, whose value in the hosts is not known"),
        ("NAME != 'n1'", "hosts.NAME, of which each host"),
        ("a.log", "it uses a Log"),
        ("a.log != b.log", "it uses a Log"),
        ("a.log <= b.log", "it uses a Log"),
        ("() not in a.logs", "it uses a Log"),
    ],
)
def test_a_property_gets_no_wrong_value_from_a_method_or_an_object_that_was_not_copied(members, condition, message):
    with pytest.raises(RuntimeError, match=f"holds gets no verdict: .*{message}"):
        run(members(condition))


def test_a_property_sees_the_constants_of_a_library_and_the_identity_of_a_task(members):
    constants = "a.member.is_sound and a.member.role is election.LEADER"
    tasks = "a.task and a.task != b.task and a.task in a.tasks and isinstance(a.task, asyncio.Task)"
    assert run(members(f"{constants} and {tasks}"))["outcome"] == "completed"


def test_a_run_that_ends_at_its_start_blames_no_host(experiment):
    source = f"{COUNTER}    @eventually_each\n    def counts(self): return self.count > 30"
    with pytest.raises(RuntimeError, match="counts gets no verdict: the run ended"):
        run(experiment(source))
    with pytest.raises(AssertionError, match="counts was violated"):
        explore(experiment(source, 'at("1s", wait())'))


def test_a_copy_keeps_markers_and_variables_of_classes_and_its_properties_see_the_time_of_the_run(experiment):
    source = """
UNSET = object()

class Leases:
    def __reduce__(self):
        return Leases.checked, (threading.Lock(),)

    @staticmethod
    def checked(lock):
        assert not lock.locked()

class Registry:
    holders = set()

class Node(Host):
    log = []

    async def main(self):
        self.value, self.registry, self.clock, self.unused = UNSET, Registry(), time.time, Leases()
        await asyncio.sleep(1)
        self.registry.holders.add(self.me)
        self.log.append(time.time())

    @eventually
    def is_as_in_the_host(hosts):
        host = hosts[1]
        assert host.value is UNSET and host.registry.holders == {1}
        assert 0.9 < host.clock() - host.log[0] < 1.1 and 0.9 < time.time() - host.log[0] < 1.1
"""
    assert run(experiment(source, 'at("2s", wait())'))["outcome"] == "completed"
