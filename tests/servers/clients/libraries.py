"""Uses the Redis server at the given URL through Python libraries with their default settings."""

import sys
import time

import redis
from django.conf import settings
from flask import Flask, session
from flask_caching import Cache
from flask_session import Session

URL = sys.argv[1]
client = redis.Redis.from_url(URL)


def pipelines():
    assert client.pipeline().incr("n").incr("n").hset("h", "f", "v").get("n").execute() == [1, 2, 1, b"2"]
    try:
        client.pipeline().incr("n").lpush("list", "x").execute()
    except redis.ResponseError as error:
        assert "unknown command" in str(error)
    else:
        raise AssertionError("LPUSH was accepted")
    assert client.get("n") == b"2"
    client.sadd("s", *range(1000))
    assert sorted(map(int, client.sscan_iter("s"))) == list(range(1000))


def flask_caching():
    app = Flask(__name__)
    cache = Cache(app, config={"CACHE_TYPE": "RedisCache", "CACHE_REDIS_URL": URL})
    calls = []

    @app.get("/")
    @cache.cached()
    def page():
        calls.append(1)
        return "page"

    assert [app.test_client().get("/").text for _ in range(2)] == ["page", "page"]
    assert len(calls) == 1
    assert cache.add("once", 1) and not cache.add("once", 2) and cache.get("once") == 1
    cache.set_many({"a": 1, "b": [2]})
    assert cache.get_many("a", "b") == [1, [2]] and cache.cache.inc("a") == 2
    assert cache.delete("a") and not cache.has("a")
    cache.set("short", 1, timeout=1)
    time.sleep(1.1)
    assert cache.get("short") is None
    assert cache.clear() and cache.get("b") is None and client.get("n") == b"2"


def flask_session():
    app = Flask(__name__)
    app.config.update(SESSION_TYPE="redis", SESSION_REDIS=client)
    Session(app)

    @app.get("/")
    def count():
        session["visits"] = session.get("visits", 0) + 1
        return str(session["visits"])

    @app.get("/logout")
    def logout():
        session.clear()
        return ""

    browser = app.test_client()
    assert [browser.get("/").text for _ in range(3)] == ["1", "2", "3"]
    [key] = client.keys("session:*")
    assert client.ttl(key) > 30 * 86400
    browser.get("/logout")
    assert client.keys("session:*") == []


def django_cache():
    settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": URL}})
    from django.core.cache import cache

    assert cache.add("k", 1) and not cache.add("k", 2) and cache.incr("k") == 2
    assert cache.touch("k", None) and client.ttl(":1:k") == -1
    assert cache.touch("k", 1000) and 0 < client.ttl(":1:k") <= 1000
    assert cache.set_many({"x": "y", "z": {1: 2}}) == [] and cache.get_many(["x", "z"]) == {"x": "y", "z": {1: 2}}
    assert cache.get_or_set("new", 5) == 5 and cache.delete("new") and not cache.has_key("new")
    cache.clear()
    assert client.dbsize() == 0


for check in (pipelines, flask_caching, flask_session, django_cache):
    check()
    print(check.__name__)
