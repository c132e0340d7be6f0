#!/usr/bin/python3 -S
"""Sends payments for about two seconds. Under faults, some are not accepted."""

import time

from helper_client import pay

for _ in range(6):
    if not pay(attempts=3):
        break
    time.sleep(0.3)
