"""Compares the time to find the injected bugs with that of another commit, in one run.

Usage: python3 benches/programs/bugs_against.py COMMIT [STARTS] [SECONDS]

Builds the bug benchmark of HEAD and of COMMIT, both with this tree's `suite` profile. It then runs the default search
of the two in turn for each bug. A time is the median over STARTS (3) searches, and a miss counts as SECONDS (20).
"""

import json
import re
import statistics
import subprocess
import sys
from pathlib import Path
from tempfile import TemporaryDirectory

ROOT = Path(__file__).resolve().parents[2]

# The benchmark prints hundredths of a second and shrinks its first failure. Here it must print more, and never shrink.
PATCHES = {"{seconds:.2} s,": "{seconds:.5} s,", "strategy != Strategy::Guided || start > 0": "true"}


def build(revision: str, folder: Path) -> str:
    """Unpacks a revision into the folder, and returns the path of its patched benchmark."""
    folder.mkdir()
    archive = subprocess.run(["git", "archive", revision], cwd=ROOT, check=True, capture_output=True).stdout
    subprocess.run(["tar", "-xm"], cwd=folder, input=archive, check=True)
    main, manifest = folder / "benches/bugs/main.rs", folder / "Cargo.toml"
    for old, new in PATCHES.items():
        if old not in main.read_text():
            sys.exit(f"the benchmark of {revision} does not contain {old!r}; adapt PATCHES")
        main.write_text(main.read_text().replace(old, new))
    profiles = "".join((ROOT / "Cargo.toml").read_text().partition("\n[profile.")[1:])
    manifest.write_text(manifest.read_text().partition("\n[profile.")[0] + profiles)
    command = ["cargo", "bench", "-p", "rumormill-bugs", "--profile", "suite", "--no-run", "--message-format", "json"]
    command += ["--target-dir", str(folder.parent / "target")]
    lines = subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout.splitlines()
    built = next(it for it in map(json.loads, lines) if it.get("executable") and it["target"]["kind"] == ["bench"])
    return str(Path(built["executable"]).rename(folder / "bench"))


def seconds(bench: str, bug: str, starts: int, budget: float) -> float:
    command = [bench, bug, "--listed=0", "--random=0", f"--guided={budget}", f"--starts={starts}"]
    table = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    cell = re.search(rf"^\| {bug} \|[ |>]*([\d.]+) s,", table, re.MULTILINE)
    return float(cell[1]) if cell else sys.exit(f"{' '.join(command)} printed no time:\n{table}")


def main(commit: str, starts: str = "3", budget: str = "20") -> None:
    bugs = re.findall(r"^\| (\w+/[\w-]+) \|", (ROOT / "docs/figures.md").read_text().split("\n### ")[0], re.MULTILINE)
    with TemporaryDirectory() as scratch:
        benches = [build(revision, Path(scratch, name)) for name, revision in (("theirs", commit), ("ours", "HEAD"))]
        print(f"| bug | {commit} | HEAD | ratio |\n|-|-|-|-|")
        ratios = []
        for bug in bugs:
            theirs, ours = (seconds(bench, bug, int(starts), float(budget)) for bench in benches)
            ratios.append(ours / theirs)
            print(f"| {bug} | {theirs:.3f} s | {ours:.3f} s | {ratios[-1]:.2f} |", flush=True)
    print(f"\nGeometric mean of the ratios for {len(ratios)} bugs: {statistics.geometric_mean(ratios):.2f}")


if __name__ == "__main__":
    if not 2 <= len(sys.argv) <= 4:
        sys.exit(__doc__)
    main(*sys.argv[1:])
