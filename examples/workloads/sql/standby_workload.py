"""PostgreSQL's workload, after which a standby must have caught up and agree with its primary."""

from operations import FINAL_CALLS, operation, think_time
from postgres_workload import mix, models
from promises import (
    check_durable,
    check_fresh,
    check_indexes,
    check_intact,
    check_no_phantoms,
    check_replicas,
    check_tickets,
)

__all__ = [
    "check_durable",
    "check_fresh",
    "check_indexes",
    "check_intact",
    "check_no_phantoms",
    "check_replicas",
    "check_tickets",
    "mix",
    "models",
    "operation",
    "think_time",
]

final_calls = [*FINAL_CALLS, ("compare", None)]
