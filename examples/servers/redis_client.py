"""A client that uses redis-py. Usage: redis_client.py URL, or redis_client.py --sentinels SENTINEL..."""

import sys
from typing import Any

import redis  # type: ignore[import-not-found, unused-ignore]

from rumormill.client import serve

OPTIONS: dict[str, Any] = {"socket_timeout": 0.4, "socket_connect_timeout": 0.4, "retry": None}

server: Any
if sys.argv[1] == "--sentinels":
    sentinels: Any = redis.Sentinel([(name, 26379) for name in sys.argv[2:]], sentinel_kwargs=OPTIONS)
    server = sentinels.master_for("main", **OPTIONS)
else:
    server = redis.from_url(sys.argv[1], **OPTIONS)


def call(f: str, value: Any) -> object:
    return sorted(map(int, server.smembers("set"))) if f == "read" else server.sadd("set", value)


serve(call, redis.RedisError)
