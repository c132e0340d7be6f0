"""Unpacking images, and the table of a Compose file."""

import random
import shutil
import sys
from functools import cache
from pathlib import Path

from comparing import Comparisons, Job, tenfold
from measuring import ROOT, RUMORMILL, Cost, is_installed, measure, scratch
from servers import REAL_TIME, compare_with_real_time

EXAMPLES = ROOT / "examples/compose"
FILE_BYTES = 20_000

# Packs a folder and busybox as an image.
PACK = """
import sys, pack
image = pack.Image()
image.programs("busybox")
image.copy(sys.argv[1], "/data")
image.save(sys.argv[2], "files:1")
"""
EXPERIMENT = """
hosts = [host("idle", ["busybox", "sleep", "9"], image = "{image}")]
experiment(title = "One image", protocol = servers(hosts), faults = [at("1s", wait())], allow = ["idle"])
"""


@cache
def image_of(files: int) -> Path:
    folder, image = Path(f"files-{files}"), Path(f"{files}.tar").absolute()
    for number in range(files):
        path = folder / str(number % 50) / str(number)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(random.randbytes(FILE_BYTES))
    measure(sys.executable, "-B", "-c", PACK, folder, image, env={"PYTHONPATH": str(EXAMPLES)})
    return image


def unpack(files: int) -> Cost:
    image = image_of(files)
    with scratch() as folder:
        Path("image.star").write_text(EXPERIMENT.format(image=image))
        cache_folder = {"RUMORMILL_CACHE": str(folder / "cache")}
        return measure(RUMORMILL, "run", "image.star", "--no-record", env=cache_folder).cpu_cost()


def unpack_with_tar(files: int) -> Cost:
    image = image_of(files)
    with scratch():
        layer = f"tar -xOf {image} --wildcards '*/layer.tar'"
        return measure("sh", "-ec", f"{layer} | sha256sum; {layer} | tar -x").cpu_cost()


def compare(comparisons: Comparisons) -> None:
    if not is_installed("busybox"):
        return
    job = Job("unpack an image of {} files, and run it", "command", "`sha256sum`, `tar -x`")
    comparisons.add(job, tenfold(1000), unpack, unpack_with_tar)

    if is_installed("nginx", "pg_ctlcluster", "redis-server"):
        shutil.copy(EXAMPLES / "shop/compose.yaml", ".")
        measure(sys.executable, "-B", EXAMPLES / "shop/make_images.py", "images")
        command = ["explore", "compose.yaml", "--seed=1", "--table", "--threads=1", "--json"]
        compare_with_real_time(comparisons, Job("the example shop's table", "command", REAL_TIME), [1], command)
