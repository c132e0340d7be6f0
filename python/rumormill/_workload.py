"""Answers the simulator's questions about a workload file (docs/reference/workloads.md), one line of JSON for each.

The simulator runs this file as a client, so of the package it can import only `checks` and `client`.
"""

from __future__ import annotations

import inspect
import json
import math
import os
import random
import re
import runpy
import sys
import traceback
from collections.abc import Callable
from typing import Any, NamedTuple

import rumormill.checks

THINK_TIME_MAX = 3600

# A model is a property, and would hide another of the same name.
TAKEN_NAMES = "check(?![a-z])|(all|none|recovers|no_error|no_storm|valid_history)$"


class Operation(NamedTuple):
    """A call and its outcome."""

    id: int
    f: str
    value: Any
    # "ok", "fail", or "info" if the outcome is unknown. Such an operation can take effect at any later time.
    type: str
    result: Any
    # In seconds since the start of the run.
    start: float
    end: float
    # Whether it is one of the final reads, or of the updates between them.
    final: bool = False

    @property
    def ok(self) -> bool:
        return self.type == "ok"

    def __repr__(self) -> str:
        """An explanation shows the operations that a violation names as `#ID`."""
        call = self.f if self.value is None else f"{self.f} {self.value!r}"
        return f"#{self.id} {call} → {self.result!r}" if self.ok else f"#{self.id} {call} ({self.type})"


class Mistake(Exception):
    """The file is no valid workload."""


class Workload:
    def load(self, path: str) -> None:
        sys.path.insert(0, os.path.dirname(path))
        self.names = runpy.run_path(path, run_name="workload")
        self.draw = self.names.get("operation")
        self.mix_key: tuple[int, bool] | None = None
        self.think_time: float | None = None

    def read_models(self) -> dict[str, str]:
        """Returns the models by their names. That of `model` is empty."""
        model, models = self.names.get("model"), self.names.get("models", {})
        if not isinstance(model, (str, type(None))):
            raise Mistake('needs a text as its model, as in model = "set"')
        if not (isinstance(models, dict) and all(isinstance(it, str) for it in [*models, *models.values()])):
            raise Mistake('needs a dict of texts as its models, as in models = {"rows": "set"}')
        for name in models:
            if not re.fullmatch("[a-z_]{1,30}", name) or re.match(TAKEN_NAMES, name):
                raise Mistake(f'cannot name a model {name!r}; choose another of small letters and "_", such as "rows"')
        return {**({"": model} if model else {}), **models}

    def describe(self) -> dict[str, object]:
        checks = {name: it for name, it in self.names.items() if is_check(name, it)}
        self.models = self.read_models()
        final_calls = self.names.get("final_calls", [])
        if not (isinstance(final_calls, (tuple, list)) and all(map(is_call, final_calls))):
            raise Mistake('needs a list of pairs as its final_calls, as in final_calls = [("read", None)]')
        if not self.models and not (self.draw and checks):
            raise Mistake('needs operation(id) and check(history), or a model such as model = "set"')
        for name, it in self.names.items():
            if inspect.isfunction(it) and list(inspect.signature(it).parameters) == ["history"] and not checks:
                raise Mistake(f"has no check, so {name}(history) would never be called; name it check_{name}")
        described = [(name, (inspect.getdoc(it) or name).partition("\n")[0]) for name, it in checks.items()]
        calls = [{"f": f, "value": value} for f, value in final_calls]
        return {"models": list(self.models.items()), "final_calls": calls, "checks": described}

    def choose_mix(self, seed: int, is_stress: bool = False) -> float | None:
        """Calls the file's `mix` for a run, and returns that run's think time."""
        if (seed, is_stress) != self.mix_key:
            self.mix_key = None
            random.seed(seed)
            rumormill.checks._mix_seed = seed
            rumormill.checks._is_stress = is_stress
            # What `operation` and `think_time` get as their last argument.
            self.mix = [self.names["mix"]()] if "mix" in self.names else []
            pause = self.names.get("think_time")
            pause = pause(*self.mix) if callable(pause) else pause
            if not (pause is None or (isinstance(pause, (int, float)) and 0 < pause <= THINK_TIME_MAX)):
                raise Mistake(f"has the think_time {pause!r}; it must be above 0, and at most {THINK_TIME_MAX} seconds")
            self.mix_key, self.think_time = (seed, is_stress), pause
        return self.think_time

    def operation(self, mix_seed: int, seed: int, id: int, is_stress: bool = False) -> dict[str, object] | str:
        """Returns a call, or the name of the model that is to draw one."""

        def draw() -> Any:
            random.seed(seed)
            call = self.draw(id, *self.mix) if self.draw else None
            return random.choice(list(self.models)) if call is None and self.models else call

        self.choose_mix(mix_seed, is_stress)
        call = draw()
        if call != draw():
            raise Mistake("has an operation() that depends on more than its id and the functions of `random`")
        if isinstance(call, str) and call in self.models:
            return call
        if not is_call(call):
            raise Mistake(f'has an operation() that returned {call!r}; return a pair such as ("add", id)')
        return {"f": call[0], "value": call[1]}

    def check(self, name: str, rows: list[list[Any]], first_final: int | None) -> str | None:
        """Returns the violation, if there is one."""
        history = [
            Operation(id, f, value, type, result, start / 1e9, math.inf if type == "info" else end / 1e9)
            for id, f, value, type, result, start, end in rows
        ]
        if first_final is not None:
            history[first_final:] = [it._replace(final=True) for it in history[first_final:]]
        try:
            verdict = self.names[name](history)
        except AssertionError as error:
            place = traceback.extract_tb(error.__traceback__)[-1]
            return str(error) or f"{os.path.basename(place.filename)}, line {place.lineno}: {place.line}"
        if not isinstance(verdict, (bool, type(None))):
            raise Mistake(f"has a {name}() that returned {verdict!r}; use assert, or return True or False")
        return f"{name} returned False" if verdict is False else None


def is_call(value: object) -> bool:
    return isinstance(value, (tuple, list)) and len(value) == 2 and isinstance(value[0], str)


def is_check(name: str, value: object) -> bool:
    """A function of the standard library, such as `check_output`, is none."""
    is_own = callable(value) and getattr(value, "__module__", "") not in sys.stdlib_module_names
    return is_own and re.match("check(?![a-z])", name) is not None


def answer(function: Callable[..., object], *arguments: object) -> str:
    try:
        return json.dumps({"Ok": function(*arguments)}, allow_nan=False)
    except Mistake as mistake:
        return json.dumps({"Err": str(mistake)})
    except Exception as error:
        frames = [it for it in traceback.extract_tb(error.__traceback__) if not it.filename.startswith("<")]
        lines = traceback.format_list(frames) + traceback.format_exception_only(error)
        return json.dumps({"Err": f"raised an exception:\n{''.join(lines).rstrip()}"})


def main(path: str) -> None:
    # The user's code must neither read a question nor print among the answers.
    questions, answers = os.fdopen(os.dup(0)), os.fdopen(os.dup(1), "w")
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.dup2(2, 1)
    workload = Workload()
    print(answer(workload.load, path), file=answers, flush=True)
    for line in questions:
        name, *arguments = json.loads(line)
        print(answer(getattr(workload, name), *arguments), file=answers, flush=True)


if __name__ == "__main__":
    main(sys.argv.pop())
