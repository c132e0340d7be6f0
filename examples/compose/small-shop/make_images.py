#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's packages."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from base_images import APP_CONFIG, output_folder, python_app, redis


HERE = Path(__file__).resolve().parent


def main() -> None:
    images = output_folder(HERE, "busybox", "redis-server")
    redis(images, "small-shop-redis:1")
    image = python_app(HERE / "app")
    image.programs("busybox")
    for name in ["grep", "sh", "wget"]:
        image.link(f"/bin/{name}", "busybox")
    image.save(images / "app.tar", "small-shop-app:1", APP_CONFIG)


if __name__ == "__main__":
    main()
