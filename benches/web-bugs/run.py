"""Searches real web applications for their published races and crashes, with only a sequential test of each feature."""

import argparse
import json
import os
import shutil
import subprocess
import sys
from dataclasses import dataclass

import catalogue
import native
import stack
from catalogue import Bug, Version

RUMORMILL = os.environ.get("RUMORMILL_BENCH_PROGRAM", str(native.CACHE.parent / "release/rumormill"))
# Leaves out the faults that follow the scenarios, which are not measured here.
ONLY_SCENARIOS = ["--table=false", "--seeds=1..1", "--duration=100ms", "--stay=0s", "--test-load=false"]


@dataclass(frozen=True)
class Search:
    cpu: float
    findings: list[str]
    passed: int
    untried: int


def search(version: Version, tests: list[str], seconds: int) -> Search:
    """Runs scenarios for at most `seconds`, past any finding. The stack's folder keeps the report."""
    folder = stack.write(version, tests)
    report = f"{'-'.join(tests) or 'all'}.html"
    # Scenarios get half of the budget.
    options = ["--threads=1", f"--time-budget={2 * seconds}s", "--keep-going", "--json", f"--report={report}"]
    (folder / report).unlink(missing_ok=True)
    shutil.rmtree(folder / "failures", ignore_errors=True)
    command = [RUMORMILL, "explore", "compose.yaml", "--test=tests", *ONLY_SCENARIOS, *options]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE) as child:
        assert child.stdout
        output = child.stdout.read()
        _, status, usage = os.wait4(child.pid, 0)
    if os.waitstatus_to_exitcode(status) not in (0, 1, 3):
        sys.exit(f"the search in {folder} has failed")
    result = json.loads(output)
    scenarios = result["table"]["scenarios"]
    findings = [finding["name"] for finding in result["findings"]]
    return Search(usage.ru_utime + usage.ru_stime, findings, scenarios["passed"], scenarios["untried"])


def print_row(bug: Bug | None, version: Version, result: Search) -> None:
    own = [name for name in result.findings if bug and bug.finding in name]
    others = ", ".join(f"`{name}`" for name in result.findings if name not in own)
    cells = [bug.number if bug else "", version.name, ", ".join(f"`{name}`" for name in own), f"{result.cpu:.0f}"]
    print("|", " | ".join([*cells, str(result.passed), str(result.untried), others]), "|")


def versions_of(bug: Bug, which: str) -> list[Version]:
    return {"affected": [bug.affected], "fixed": [bug.fixed], "both": [bug.affected, bug.fixed]}[which]


def confirm(bugs: list[Bug], which: str, newest: list[Version]) -> None:
    print("| Bug | Version | Sequential test | Without Rumormill |\n|-|-|-|-|")
    for bug in bugs:
        for version in versions_of(bug, which):
            test = "passes" if native.passes(version, "tests.py", bug.test) else "fails"
            shown = "shows the bug" if native.passes(version, "confirm.py", bug.test) else "does not show it"
            print(f"| {bug.number} | {version.name} | {test} | {shown} |")
    for version in newest:
        for name in version.open_bugs:
            shown = "shows the bug" if native.passes(version, "confirm.py", name) else "does not show it"
            print(f"| {name} | {version.name} | | {shown} |")


def main() -> None:
    parser = argparse.ArgumentParser("cargo xtask bench web-bugs", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help="the numbers of bugs, or applications with --newest")
    parser.add_argument("--versions", choices=["affected", "fixed", "both"], default="both")
    parser.add_argument("--seconds", type=int, help="the time for scenarios; 600, or 1200 with --newest")
    parser.add_argument("--confirm", action="store_true", help="provoke the bugs on this machine, without Rumormill")
    parser.add_argument("--newest", action="store_true", help="take the newest versions, with all their tests")
    arguments = parser.parse_args()

    all_bugs, all_newest = catalogue.read()
    known = [version.folder.name for version in all_newest] if arguments.newest else [bug.number for bug in all_bugs]
    if unknown := set(arguments.names) - set(known):
        parser.error(f"{', '.join(sorted(unknown))} is none of {', '.join(known)}")
    names = arguments.names or known
    bugs = [bug for bug in all_bugs if bug.number in names]
    newest = [version for version in all_newest if version.folder.name in names]
    if arguments.confirm:
        confirm(bugs, arguments.versions, newest)
        return
    print("| Bug | Version | Its finding | CPU s | Scenarios passed | Untried | Other findings |\n|-|-|-|-|-|-|-|")
    for version in newest:
        print_row(None, version, search(version, [], arguments.seconds or 1200))
    for bug in bugs:
        for version in versions_of(bug, arguments.versions):
            print_row(bug, version, search(version, [bug.test], arguments.seconds or 600))


if __name__ == "__main__":
    main()
