"""A client that uses etcd3gw. Usage: etcd_client.py READS MEMBER..., where READS is linearizable or serializable."""

import random
import sys
from typing import Any

import etcd3gw  # type: ignore[import-not-found, unused-ignore]

from rumormill.client import serve

members = [etcd3gw.client(host=name, timeout=0.4, api_path="/v3/") for name in sys.argv[2:]]


def call(f: str, value: Any) -> object:
    member = random.choice(members)
    if f == "write":
        return member.put("x", str(value))
    return next(map(int, member.get("x", serializable=sys.argv[1] == "serializable")), None)


serve(call, etcd3gw.exceptions.Etcd3Exception)
