#!/usr/bin/python3 -S
"""Waits until the queue is empty, then compares the ledger with the accepted payments."""

import time
from collections import Counter

from helper_assert import always, sometimes
from helper_client import ACCEPTED, request


def final_ledger() -> str | None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        if request("GET", "/backlog", attempts=1) == "0":
            return request("GET", "/ledger", attempts=60)
        time.sleep(0.5)
    return None


with open(ACCEPTED) as file:
    accepted = file.read().split()
ledger = final_ledger()
always(ledger is not None, "The queue drains once faults stop", {})
if ledger is not None:
    bookings = Counter(ledger.split())
    repeated = {payment: count for payment, count in bookings.items() if count > 1}
    lost = [payment for payment in accepted if payment not in bookings]
    always(not repeated, "No job runs twice", {"bookings": repeated})
    always(not lost, "Every accepted job runs", {"lost": lost})
    sometimes(len(bookings) > 1, "Several jobs run", {"jobs": len(bookings)})
