"""Simulates a large community until it converges. Usage: cargo xtask bench members [MEMBERS]"""

import sys

from measuring import RUMORMILL, measure, scratch


def main(members: str = "10000") -> None:
    run = measure(RUMORMILL, "run", "community", "--peers", members, "--communities=1", "--no-record")
    print(f"{int(members):,} members converge in {run.wall:.0f} s and {run.megabytes:,.0f} MB.")


if __name__ == "__main__":
    with scratch():
        main(*sys.argv[1:])
