"""The mutants' names and their halves. A name begins with the protocol, as in `paxos/paxos.rs:80:20 always true`."""

import hashlib
import re
from pathlib import Path

LIST = Path(__file__).with_name("mutants.tsv")
# Ends the name of a protocol as it is.
ORIGINAL = " original"
# The CPU seconds of one search. Screening has had more, so that there is room above today's score.
BUDGET = 2


def subject_of(mutant: str) -> str:
    return re.split("[/ ]", mutant)[0]


def hash_of(mutant: str) -> bytes:
    return hashlib.sha256(mutant.encode()).digest()


def is_sealed(mutant: str) -> bool:
    # Screening takes mutants in the order of their hashes, so the half must not depend on the first byte.
    return hash_of(mutant)[-1] % 2 == 1


def listed() -> list[str]:
    return [line.partition("\t")[0] for line in LIST.read_text().splitlines()]
