"""Ordinary tests of the API. They know nothing of Rumormill."""

import json
import os
from http.client import HTTPConnection
from typing import Any


def send(method: str, path: str, body: object = None, headers: dict[str, str] | None = None) -> Any:
    connection = HTTPConnection("api", 8000, timeout=5)
    connection.request(method, path, None if body is None else json.dumps(body), headers or {})
    return json.load(connection.getresponse())


def new_id() -> str:
    return str(int.from_bytes(os.urandom(4)))


def test_a_deposit_counts() -> None:
    wallet = new_id()
    send("POST", f"/wallets/{wallet}/deposits", {"amount": 2})
    assert send("GET", f"/wallets/{wallet}") == {"balance": 2}


def test_a_transfer_moves_money() -> None:
    source, target = new_id(), new_id()
    send("POST", f"/wallets/{source}/transfers", {"to": target, "amount": 5}, {"Idempotency-Key": new_id()})
    assert send("GET", f"/wallets/{source}") == {"balance": -5}
    assert send("GET", f"/wallets/{target}") == {"balance": 5}


if __name__ == "__main__":
    test_a_deposit_counts()
    test_a_transfer_moves_money()
