"""The worker: it takes a payment from the queue, books it, sends a receipt, and acknowledges it."""

import os
import time
from collections.abc import Callable
from typing import TypeVar

from database import Database
from tiny_redis import redis

FIXED = os.environ.get("FIXED") == "1"
BOOK = "INSERT INTO ledger (idempotency_key, payment) VALUES (%s, %s) ON CONFLICT DO NOTHING"

Result = TypeVar("Result")


def retry(action: Callable[..., Result], *arguments: str) -> Result:
    while True:
        try:
            return action(*arguments)
        except OSError as error:
            print(f"trying again: {error}")
            time.sleep(0.5)


def take() -> str | None:
    """Returns the next payment. It stays in `active` until it is acknowledged, so that a crash cannot lose it."""
    return redis("LINDEX", "active", "0") or redis("BLMOVE", "queued", "active", "LEFT", "RIGHT", "2")


def send_receipt() -> None:
    """Stands for a call to a mail service."""
    time.sleep(0.1)


def main() -> None:
    database = Database()
    while True:
        if payment := retry(take):
            # The defect: a random key makes retries safe, but a worker that restarts draws another.
            key = payment if FIXED else os.urandom(8).hex()
            retry(database.execute, BOOK, key, payment)
            print(f"booked {payment} with the key {key}")
            send_receipt()
            retry(redis, "LREM", "active", "0", payment)


if __name__ == "__main__":
    main()
