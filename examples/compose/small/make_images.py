#!/usr/bin/env python3
"""Builds the images of compose.yaml from Debian's redis-server."""

import argparse
import shutil
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from pack import Image

HERE = Path(__file__).resolve().parent


def client(script: str) -> Image:
    image = Image()
    image.programs("sh", "sleep", "timeout", "redis-cli")
    image.copy(HERE / script, f"/{script}")
    return image


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", nargs="?", type=Path, default=HERE / "images", help="default: images/ beside it")
    images = parser.parse_args().folder
    if not shutil.which("redis-server"):
        sys.exit("a package is missing; run: apt-get install redis-server")

    redis = Image()
    redis.programs("sh", "redis-server", "redis-cli", "redis-check-aof")
    redis.copy(HERE / "redis.sh", "/entrypoint.sh")
    redis.folder("/data")
    config = {"Entrypoint": ["/entrypoint.sh"], "Cmd": ["redis-server"], "WorkingDir": "/data"}
    redis.save(images / "redis.tar", "small-redis:1", config)

    client("worker.sh").save(images / "worker.tar", "small-worker:1", {"Cmd": ["/worker.sh"]})

    tester = client("tester.sh")
    tester.copy(HERE / "tests", "/opt/antithesis/test/v1/jobs")
    tester.save(images / "tester.tar", "small-tester:1", {"Cmd": ["/tester.sh"]})


if __name__ == "__main__":
    main()
