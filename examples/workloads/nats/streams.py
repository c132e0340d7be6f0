"""The streams that the client creates, and the limits that the checks must allow for."""

SECOND = 10**9
# The largest limit with which a stream has the smallest blocks, of 32 kB.
LOG_BYTES = 127_000
# How many values of a key the bucket keeps.
HISTORY = 2
# The seconds after which an unacknowledged job is delivered again.
ACK_WAIT = 1

LIMITS: dict[str, dict[str, object]] = {
    "log": {"max_bytes": LOG_BYTES},
    # A key-value bucket is such a stream, with a subject for each key.
    "kv": {"max_msgs_per_subject": HISTORY, "discard": "new", "allow_direct": True, "allow_rollup_hdrs": True},
}


def configuration(name: str, **changes: object) -> dict[str, object]:
    common = {"subjects": [f"{name}.*"], "storage": "file", "num_replicas": 3, "duplicate_window": 3600 * SECOND}
    return {"name": name, **common, **LIMITS.get(name, {}), **changes}
