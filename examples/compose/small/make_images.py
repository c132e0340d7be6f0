#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's packages."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from base_images import output_folder, redis
from pack import Image

HERE = Path(__file__).resolve().parent


def client(script: str) -> Image:
    image = Image()
    image.programs("sh", "sleep", "timeout", "redis-cli")
    image.copy(HERE / script, f"/{script}")
    return image


def main() -> None:
    images = output_folder(HERE, "redis-server")
    redis(images, "small-redis:1")
    client("worker.sh").save(images / "worker.tar", "small-worker:1", {"Cmd": ["/worker.sh"]})

    tester = client("tester.sh")
    tester.copy(HERE / "tests", "/opt/antithesis/test/v1/jobs")
    tester.save(images / "tester.tar", "small-tester:1", {"Cmd": ["/tester.sh"]})


if __name__ == "__main__":
    main()
