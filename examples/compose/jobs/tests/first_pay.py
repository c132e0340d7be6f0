#!/usr/bin/python3 -S
"""Sends one payment before any fault, so that every run has one to lose."""

import sys

from helper_client import pay

if not pay(attempts=60):
    sys.exit("the web service accepts no payment")
