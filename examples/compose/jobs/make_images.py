#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's packages."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from base_images import APP_CONFIG, output_folder, postgres, python_app, redis
from pack import Image

HERE = Path(__file__).resolve().parent


def app(images: Path) -> None:
    image = python_app(HERE / "app", "psycopg2")
    image.programs("bash")
    image.save(images / "app.tar", "jobs-app:1", APP_CONFIG)


def tester(images: Path) -> None:
    image = Image()
    image.programs("sh", "sleep")
    image.python()
    image.copy(HERE / "tester.sh", "/tester.sh")
    image.copy(HERE / "tests", "/opt/antithesis/test/v1/payments", skip=["__pycache__"])
    image.save(images / "tester.tar", "jobs-tester:1", {"Cmd": ["/tester.sh"], "Env": ["PYTHONDONTWRITEBYTECODE=1"]})


def main() -> None:
    images = output_folder(HERE, "postgresql", "redis-server", "python3-psycopg2")
    postgres(images, "jobs-postgres:1", HERE / "schema.sql")
    redis(images, "jobs-redis:1")
    app(images)
    tester(images)


if __name__ == "__main__":
    main()
