"""The shop's integration tests. They know nothing of faults."""

import json
import os
import time
import unittest
from contextlib import closing
from http.client import HTTPConnection
from typing import Any


def call(method: str, path: str, body: object = None) -> tuple[int, Any]:
    with closing(HTTPConnection("proxy", timeout=10)) as connection:
        connection.request(method, path, json.dumps(body) if body else None, {"Content-Type": "application/json"})
        response = connection.getresponse()
        return response.status, json.load(response)


class ShopTest(unittest.TestCase):
    def test_the_shop_is_healthy(self) -> None:
        self.assertEqual(call("GET", "/health"), (200, {"status": "ok"}))

    def test_an_order_needs_an_item(self) -> None:
        status, _ = call("POST", "/orders", {"id": "no-item"})
        self.assertEqual(status, 400)

    def test_an_order_is_listed(self) -> None:
        order = {"id": os.urandom(8).hex(), "item": "coffee"}
        self.assertEqual(call("POST", "/orders", order), (202, order))
        for _ in range(20):
            time.sleep(0.5)
            _, listing = call("GET", "/orders")
            if any(listed["id"] == order["id"] for listed in listing["orders"]):
                return
        self.fail("the order is not listed")
