"""A client that uses kazoo. Each call has its own session, since a server refuses one that has seen lost writes."""

from kazoo.client import KazooClient  # type: ignore[import-not-found, unused-ignore]
from kazoo.exceptions import KazooException  # type: ignore[import-not-found, unused-ignore]
from kazoo.handlers.threading import KazooTimeoutError  # type: ignore[import-not-found, unused-ignore]

from rumormill.client import serve


def call(f: str, value: object) -> object:
    keeper = KazooClient("zookeeper", timeout=1)
    try:
        keeper.start(timeout=0.4)
        if f == "add":
            return keeper.create_async(f"/{value}").get(timeout=0.4)
        return [int(name) for name in keeper.get_children_async("/").get(timeout=0.4) if name.isdigit()]
    finally:
        keeper.stop()
        keeper.close()


serve(call, KazooException, KazooTimeoutError)
