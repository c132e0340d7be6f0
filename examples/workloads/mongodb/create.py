"""Forms the cluster, and shards a collection. Usage: create.py ROUTER CONFIG_SET SHARD..., each as NAME/MEMBER,..."""

import sys
from typing import Any

import pymongo  # type: ignore[import-not-found, unused-ignore]
from client import COLLECTION

SETTINGS = {"electionTimeoutMillis": 1500, "heartbeatIntervalMillis": 500, "catchUpTimeoutMillis": 1000}


def admin_of(host: str) -> Any:
    return pymongo.MongoClient(host, directConnection=True, serverSelectionTimeoutMS=120_000).admin


def main(router: str, config: str, *shards: str) -> None:
    for replica_set in (config, *shards):
        name, listed = replica_set.split("/")
        hosts = listed.split(",")
        members = [{"_id": number, "host": f"{host}:27017"} for number, host in enumerate(hosts)]
        description = {"_id": name, "members": members, "configsvr": replica_set == config, "settings": SETTINGS}
        admin_of(hosts[0]).command("replSetInitiate", description)
    admin = admin_of(router)
    first, second = (admin.command("addShard", shard)["shardAdded"] for shard in shards)
    admin.command("balancerStop")
    admin.command("enableSharding", "test", primaryShard=first)
    admin.command("shardCollection", COLLECTION, key={"part": 1})
    for part in (1, 2):
        admin.command("split", COLLECTION, middle={"part": part})
    admin.command("moveChunk", COLLECTION, find={"part": 1}, to=second)


if __name__ == "__main__":
    main(*sys.argv[1:])
