"""Measures `rumormill check` on a long list-append history, and beside Porcupine on Porcupine's test data.

Usage: cargo xtask bench histories

RUMORMILL_PORCUPINE names Porcupine's test binary, in its checkout. The two tools must agree on every verdict,
and are compared by CPU time.
"""

import os
import re
import sys
from pathlib import Path
from statistics import median
from typing import NamedTuple

from measuring import RUMORMILL, measure, row, scratch, skip, spread, table

ROUNDS = 5
TRANSACTIONS = 100_000
GENERATOR = Path(__file__).resolve().with_name("list_append.py")


class History(NamedTuple):
    # The name of Porcupine's test, which fails unless its verdict is `is_valid`.
    test: str
    file: str
    model: str
    is_valid: bool


def groups(checkout: Path) -> dict[str, list[History]]:
    source = (checkout / "porcupine_test.go").read_text()
    verdicts = re.findall(r"func TestEtcdJepsen(\d+)\(.*\n.*(true|false)\)", source)
    etcd = [History(f"TestEtcdJepsen{n}", f"jepsen/etcd_{n}.log", "cas-register", it == "true") for n, it in verdicts]
    found = {f"{len(etcd)} histories of etcd": etcd}
    for clients in (10, 50):
        for kind, title in [("ok", "valid"), ("bad", "invalid")]:
            history = History(f"TestKv{clients}Clients{kind.title()}", f"kv/c{clients}-{kind}.txt", "kv", kind == "ok")
            found[f"key-value, {clients} clients, {title}"] = [history]
    return found


def compare(porcupine: Path) -> None:
    def theirs(history: History) -> float:
        return measure(porcupine, f"-test.run=^{history.test}$", cwd=porcupine.parent).cpu

    def ours(history: History) -> float:
        file = porcupine.parent / "test_data" / history.file
        return measure(RUMORMILL, "check", "--model", history.model, file, codes=[0 if history.is_valid else 1]).cpu

    table("Files", "Porcupine", "Rumormill", "Ratio")
    for title, histories in groups(porcupine.parent).items():
        pairs = [(sum(map(theirs, histories)), sum(map(ours, histories))) for _ in range(ROUNDS)]
        times = [f"{median(seconds) * 1e3:,.0f} ms" for seconds in zip(*pairs, strict=True)]
        row(title, *times, spread(their_time / our_time for their_time, our_time in pairs))


def list_append() -> None:
    Path("history.edn").write_text(measure(sys.executable, GENERATOR, TRANSACTIONS).output)
    run = measure(RUMORMILL, "check", "--model=list-append", "history.edn")
    print(f"\nA list-append history of {TRANSACTIONS:,} transactions: {run.wall:.1f} s and {run.megabytes:.0f} MB")


def main() -> None:
    porcupine = Path(os.environ.get("RUMORMILL_PORCUPINE", "")).resolve()
    with scratch():
        if porcupine.is_file():
            compare(porcupine)
        else:
            skip("RUMORMILL_PORCUPINE does not name Porcupine's test binary")
        list_append()


if __name__ == "__main__":
    main()
