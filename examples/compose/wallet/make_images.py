#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's packages."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from base_images import APP_CONFIG, output_folder, python_app, redis

HERE = Path(__file__).resolve().parent


def main() -> None:
    images = output_folder(HERE, "redis-server")
    redis(images, "wallet-redis:1")
    python_app(HERE / "app").save(images / "api.tar", "wallet-api:1", APP_CONFIG)


if __name__ == "__main__":
    main()
