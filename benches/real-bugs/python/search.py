"""Installs the buggy and the fixed version of pysyncobj into a temporary folder, and searches each on one thread.

The exit code is 1 if another version fails, or if a search misses the bug in the buggy one.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

BUGGY, FIXED, LATEST = "0.3.11", "0.3.12", "0.3.17"

# The name of each search, its experiment and its options. Only the first has no setting that was chosen for the bug.
SEARCHES = {
    "default": ("syncobj.star", []),
    "aimed": ("figure-8.star", ["--seeds", "1..3", "--check", "leader_completeness"]),
}


def cpu_seconds() -> float:
    return os.times().children_user + os.times().children_system


def explore(binary: str, library: str, search: str, seconds: int, seed: int) -> Any:
    """Returns the result of `rumormill explore` with the library that is installed in this folder."""
    file, options = SEARCHES[search]
    command = [binary, "explore", str(Path(__file__).with_name(file))]
    command += options or ["--seeds", f"{seed}..{seed + 10**9}"]
    command += ["--threads", "1", "--time-budget", f"{seconds}s", "--json"]
    done = subprocess.run(command, env=os.environ | {"PYTHONPATH": library}, capture_output=True, text=True)
    if done.returncode not in (0, 1) or (result := json.loads(done.stdout))["nondeterminism"]:
        sys.exit(f"{' '.join(command)} gave no verdict:\n{done.stderr}{done.stdout}")
    return result


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rumormill", default="rumormill", help="the binary (default: the one on PATH)")
    parser.add_argument("--seconds", type=int, default=120, help="the wall time for each search of the buggy version")
    parser.add_argument("--fixed", type=int, default=20, help="the wall time for each search of the fixed version")
    parser.add_argument("--only", choices=SEARCHES, help="run only this search")
    parser.add_argument("--hunt", action="store_true", help="instead, search the latest version for --seconds")
    parser.add_argument("--seed", type=int, default=1, help="the first seed of the default search")
    options = parser.parse_args()
    if not shutil.which(options.rumormill):
        parser.error(f"{options.rumormill} was not found; name the binary with --rumormill")
    if min(options.seconds, options.fixed) < 1:
        parser.error("--seconds and --fixed must be at least 1")

    has_passed, failures = True, ""
    print("| search | version | result | seeds | branches | events | CPU s |\n|-|-|-|-|-|-|-|")
    versions = {LATEST: options.seconds} if options.hunt else {BUGGY: options.seconds, FIXED: options.fixed}
    for version, seconds in versions.items():
        with TemporaryDirectory() as library:
            pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check"]
            if subprocess.run([*pip, "--target", library, f"pysyncobj=={version}"]).returncode:
                sys.exit(f"pip could not install pysyncobj {version}; see its message above")
            for search in ["default"] if options.hunt else [options.only] if options.only else SEARCHES:
                began = cpu_seconds()
                result = explore(options.rumormill, library, search, seconds, options.seed)
                failure, summary = result["failure"], result["summary"]
                counts = " | ".join(str(summary[name]) for name in ("seeds", "branches", "events"))
                verdict = "violated" if failure else "no failure"
                print(f"| {search} | {version} | {verdict} | {counts} | {cpu_seconds() - began:.1f} |", flush=True)
                if failure:
                    why = "{property}: {text}".format(**it) if (it := failure["violation"]) else failure["error"]
                    failures += f"\n{search}, {version}, saved as {failure['file']}: {why}\n"
                has_passed &= bool(failure) == (version == BUGGY)
    print(failures, end="")
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
