"""The shop's API. It accepts an order once Redis has it on disk, and lists it once the worker has stored it."""
# mypy: allow-untyped-decorators, disable-error-code="import-not-found, import-untyped"

import functools
import json
import os
from typing import Any

import psycopg2
import redis
from database import Database
from flask import Flask, request

BUG = os.environ.get("BUG")

Reply = tuple[dict[str, Any], int]


def open_queue() -> Any:
    client = redis.Redis(os.environ["REDIS_HOST"], socket_timeout=3)
    if BUG == "start-order":
        # Meant for a laptop without Redis. It also applies when Redis is merely slower to start.
        try:
            client.ping()
        except redis.RedisError as error:
            print(f"running without a queue: {error}")
            return None
    return client


app = Flask(__name__)
database = Database()
queue = open_queue()


@functools.cache
def shared_connection() -> Any:
    return psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=3)


def query(statement: str) -> list[tuple[Any, ...]]:
    if BUG == "no-reconnect":
        # Nothing replaces this connection once it has broken.
        with shared_connection() as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor)
    return database.execute(statement)


@app.post("/orders")
def place_order() -> Reply:
    order = request.get_json()
    fields = [order.get(name) if isinstance(order, dict) else None for name in ["id", "item"]]
    if not all(isinstance(field, str) and field.isprintable() and 0 < len(field) <= 100 for field in fields):
        return {"error": "an order needs an id and an item"}, 400
    if queue is None:
        return unavailable("there is no queue")
    queue.rpush("orders", json.dumps(order))
    return order, 202


@app.get("/orders")
def list_orders() -> Reply:
    rows = query("SELECT number, id, item FROM orders ORDER BY number")
    return {"orders": [dict(zip(["number", "id", "item"], row, strict=True)) for row in rows]}, 200


@app.get("/health")
def health() -> Reply:
    if queue is None:
        return unavailable("there is no queue")
    queue.ping()
    query("SELECT 1")
    return {"status": "ok"}, 200


def unavailable(error: Exception | str) -> Reply:
    print(f"{request.method} {request.path} failed: {error}")
    return {"error": str(error)}, 503


for kind in [OSError, psycopg2.Error, redis.RedisError]:
    app.register_error_handler(kind, unavailable)
