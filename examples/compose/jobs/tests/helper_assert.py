"""Assertions as Antithesis's JSON lines, so that the image needs nothing from PyPI. Its SDK has the same calls."""

import json
import os
import sys


def always(condition: bool, message: str, details: dict[str, object]) -> None:
    _report("Always", condition, message, details)


def sometimes(condition: bool, message: str, details: dict[str, object]) -> None:
    _report("Sometimes", condition, message, details)


def _report(kind: str, condition: bool, message: str, details: dict[str, object]) -> None:
    caller = sys._getframe(2)
    assertion = {
        "id": message,
        "message": message,
        "assert_type": kind.lower(),
        "display_type": kind,
        "must_hit": True,
        "hit": True,
        "condition": condition,
        "details": details,
        "location": {
            "file": caller.f_code.co_filename,
            "function": caller.f_code.co_name,
            "class": "",
            "begin_line": caller.f_lineno,
            "begin_column": 0,
        },
    }
    with open(os.environ.get("ANTITHESIS_OUTPUT_DIR", "/tmp") + "/sdk.jsonl", "a") as output:
        output.write(json.dumps({"antithesis_assert": assertion}) + "\n")
