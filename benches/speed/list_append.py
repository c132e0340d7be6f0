"""Prints a list-append history as EDN: `list_append.py TRANSACTIONS [STALE]`.

Ten clients work on ten keys at a time, with 256 appends to each. A fraction STALE of the reads misses the last append.
"""

import random
import sys

CLIENTS = KEYS = 10
WRITES_PER_KEY = 256


def main(count: int, stale: float) -> None:
    rng = random.Random(1)
    lists: list[list[str]] = [[] for _ in range(KEYS)]
    keys = list(range(KEYS))
    pending: dict[int, str] = {}
    while count or pending:
        process = rng.randrange(CLIENTS)
        if process in pending:
            print(f"{{:process {process}, :type :ok, :f :txn, :value [{pending.pop(process)}]}}")
        elif count:
            count -= 1
            asked, given = [], []
            for slot in rng.choices(range(KEYS), k=rng.randint(1, 4)):
                if len(lists[keys[slot]]) == WRITES_PER_KEY:
                    keys[slot] = len(lists)
                    lists.append([])
                key, items = keys[slot], lists[keys[slot]]
                if rng.random() < 0.5:
                    items.append(str(len(items)))
                    asked.append(f"[:append {key} {items[-1]}]")
                    given.append(asked[-1])
                else:
                    asked.append(f"[:r {key} nil]")
                    given.append(f"[:r {key} [{' '.join(items[:-1] if rng.random() < stale else items)}]]")
            pending[process] = " ".join(given)
            print(f"{{:process {process}, :type :invoke, :f :txn, :value [{' '.join(asked)}]}}")


if __name__ == "__main__":
    main(int(sys.argv[1]), float(sys.argv[2]) if len(sys.argv) > 2 else 0)
