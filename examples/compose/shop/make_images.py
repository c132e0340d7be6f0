#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's packages."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from base_images import APP_CONFIG, output_folder, postgres, python_app, redis
from pack import Image

HERE = Path(__file__).resolve().parent
PACKAGES = "busybox nginx postgresql redis-server python3-flask python3-gunicorn python3-psycopg2 python3-redis"

# Each library with those that it imports.
FLASK = ["flask", "blinker", "click", "itsdangerous", "jinja2", "markupsafe", "werkzeug"]
GUNICORN = ["gunicorn", "packaging", "pkg_resources"]
REDIS = ["redis", "async_timeout", "deprecated", "wrapt"]


def proxy(images: Path) -> None:
    image = Image()
    image.programs("nginx", "busybox")
    image.link("/bin/wget", "busybox")
    image.user("nginx", 101)
    image.copy(HERE / "nginx.conf", "/etc/nginx/nginx.conf")
    image.save(images / "proxy.tar", "shop-proxy:1", {"Cmd": ["nginx"], "StopSignal": "SIGQUIT"})


def app(images: Path) -> None:
    image = python_app(HERE / "app", "psycopg2", *FLASK, *GUNICORN, *REDIS)
    image.programs("busybox")
    for name in ["rm", "sh", "wget"]:
        image.link(f"/bin/{name}", "busybox")
    image.save(images / "app.tar", "shop-app:1", APP_CONFIG)


def main() -> None:
    images = output_folder(HERE, *PACKAGES.split())
    postgres(images, "shop-postgres:1", HERE / "schema.sql")
    redis(images, "shop-redis:1")
    proxy(images)
    app(images)


if __name__ == "__main__":
    main()
