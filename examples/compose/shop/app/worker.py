"""The shop's worker. One thread moves orders from Redis to PostgreSQL, and the main thread waits for a signal."""
# mypy: disable-error-code="import-not-found, import-untyped"

import json
import os
import signal
import threading
import time
from pathlib import Path
from typing import Any

import redis
from database import Database

BUG = os.environ.get("BUG")
HEARTBEAT = Path("/tmp/heartbeat")
POLL_SECONDS = 4

# redis-py has no timeout by default. The one of BLMOVE does not help if the server has vanished.
TIMEOUT_SECONDS = None if BUG == "no-timeout" else POLL_SECONDS + 3

# Python's ConnectionError is an OSError, but that of redis-py is not.
TRANSIENT_ERRORS = (OSError,) if BUG == "stops-consuming" else (OSError, redis.RedisError)

database = Database()
queue: Any = redis.Redis(os.environ["REDIS_HOST"], socket_timeout=TIMEOUT_SECONDS)


def store(order: dict[str, str]) -> None:
    if BUG == "double-retry":
        # An attempt that seemed to fail, here or at the customer, may have stored the order already.
        database.execute("INSERT INTO orders (id, item) VALUES (%s, %s)", order["id"], order["item"])
    else:
        insert = "INSERT INTO orders (idempotency_key, id, item) VALUES (%s, %s, %s) ON CONFLICT DO NOTHING"
        database.execute(insert, order["id"], order["id"], order["item"])
    print(f"stored the order {order['id']}")


def handle_next_order() -> None:
    if BUG == "early-ack":
        # Popping acknowledges the order, so an error or a crash before the commit loses it.
        if popped := queue.blpop("orders", POLL_SECONDS):
            store(json.loads(popped[1]))
    elif message := queue.blmove("orders", "orders", POLL_SECONDS, "LEFT", "LEFT"):
        store(json.loads(message))
        queue.lrem("orders", 1, message)


def consume() -> None:
    while True:
        try:
            handle_next_order()
            HEARTBEAT.touch()
        except TRANSIENT_ERRORS as error:
            print(f"trying again: {error}")
            time.sleep(2)


if __name__ == "__main__":
    threading.Thread(target=consume, daemon=True).start()
    signal.pause()
