"""Each check of examples/workloads/nats accepts one history, and rejects a similar one."""

import pytest
from workload_checks import history, load

WORKLOAD, CHECKS = load("nats")


def publish(text, seq, stream="log", **more):
    return (
        "publish",
        {"stream": stream, "key": "k", "text": text, **more},
        seq if seq in ("info", "fail") else {"seq": seq},
    )


def update(expected, seq):
    return "update", {"stream": "kv", "key": "k", "text": "u"}, {"seq": seq, "expected": expected}


def read(*messages, stream="log"):
    return "read", {"stream": stream}, {"replica": "a", "messages": messages}


def final_read(replica, *texts):
    messages = [(sequence, text) for sequence, text in enumerate([*texts, "marker"], 1) if text]
    return (
        "read",
        {"stream": "log", "replica": replica},
        {"replica": replica, "messages": messages, "end": len(texts) + 1},
    )


def purge(seq, result=None):
    return "purge", {"stream": "log", "seq": seq, "key": None}, result


def take(answer, confirmed=True):
    return "take", {"answer": answer}, {"text": "job", "confirmed": confirmed}


def drain(*texts):
    return "drain", {}, texts


X, JOB = publish("x", 2), publish("job", 1, "jobs")
PUTS = [publish(text, seq, "kv") for seq, text in enumerate("xyz", 1)]
UNSURE = publish("x", "info")

CASES = [
    ("streams_remain", [("inspect", {}, "current")], [("inspect", {}, "stream not found")]),
    ("durable", [publish("x", "info"), read()], [X, read()]),
    ("durable", [X, purge(3, "info"), read()], [X, purge(2), read()]),
    ("durable", [X, publish("y", "info", size=127_000), read()], [X, publish("y", "info", size=9), read()]),
    ("durable", [*PUTS, read((2, "y"), (3, "z"), stream="kv")], [*PUTS, read((3, "z"), stream="kv")]),
    ("replicas_agree", [read((1, "marker")), X, read((2, "x"))], [read((2, "marker")), read((2, "x"))]),
    (
        "replicas_converge",
        [UNSURE, final_read("a", "x"), final_read("b", None, "marker")],
        [UNSURE, final_read("a", None), final_read("b", "x", "marker")],
    ),
    ("ordered", [X, publish("y", 3)], [X, publish("y", 2)]),
    ("ordered", [X, JOB], [X, publish("y", 1)]),
    ("stored_once", [publish("x", "info"), read((2, "x"))], [publish("x", "fail"), read((2, "x"))]),
    ("stored_once", [X, read((2, "x"))], [X, read((2, "x"), (3, "x"))]),
    ("removals_hold", [X, purge(3, "info"), read((2, "x"))], [X, purge(3), read((2, "x"))]),
    ("updates_are_atomic", [*PUTS, update(3, 4)], [*PUTS, update(2, 4)]),
    ("jobs_are_delivered", [JOB, take("+ACK", False), drain()], [JOB, take("-NAK"), drain()]),
    ("acknowledgements_hold", [JOB, take("+ACK", False), drain("job")], [JOB, take("+ACK"), drain("job")]),
]


@pytest.mark.parametrize(("name", "accepted", "rejected"), CASES)
def test_check(name, accepted, rejected):
    for check in CHECKS.values():
        check(history(accepted))
    with pytest.raises(AssertionError):
        CHECKS[name](history(rejected))


def test_a_loss_at_all_replicas_is_no_divergence():
    calls = history([UNSURE, read((1, "x")), final_read("b"), final_read("a", "marker")])
    CHECKS["replicas_converge"](calls)
    with pytest.raises(AssertionError):
        CHECKS["replicas_agree"](calls)


def test_each_check_has_a_case():
    assert {name for name, *_ in CASES} == CHECKS.keys()
