"""Programs written against the package of the releases 6e0076a, 528c42f and 977f1a26 keep working."""

import inspect
import pkgutil
from pathlib import Path

import pytest

import rumormill.testing

FIXTURES = Path(__file__).parents[2] / "tests/compat/fixtures"
PROTOCOL = FIXTURES / "protocol.star"


def assert_accepts(function, parameters):
    """Every call that these parameters allowed still binds, with the same positions and defaults."""
    released = inspect.signature(eval(f"lambda {parameters}: None")).parameters
    current = inspect.signature(function).parameters
    for position, (name, old) in enumerate(released.items()):
        if old.kind is old.VAR_KEYWORD:
            assert any(new.kind is old.kind for new in current.values()), name
            continue
        assert name in current and current[name].kind in (old.kind, old.POSITIONAL_OR_KEYWORD), name
        assert old.kind is old.KEYWORD_ONLY or list(current).index(name) == position, name
        if old.default is ...:
            assert current[name].default is not old.empty, name
        else:
            assert old.default is old.empty or current[name].default == old.default, name
    for name in current.keys() - released.keys():
        new = current[name]
        assert new.default is not new.empty or new.kind in (new.VAR_POSITIONAL, new.VAR_KEYWORD), name


def test_every_name_and_signature_is_kept():
    lines = [line for line in (FIXTURES / "python.txt").read_text().splitlines() if not line.startswith("#")]
    assert lines
    for line in lines:
        declaration = line.removeprefix("async ").removeprefix("exception ")
        path, has_parameters, parameters = declaration.removesuffix(")").partition("(")
        module, name = path.split(":")
        assert name.split(".")[0] in pkgutil.resolve_name(module).__all__, line
        found = pkgutil.resolve_name(path)
        if line.startswith("exception "):
            assert issubclass(found, Exception), line
            continue
        assert callable(found) == bool(has_parameters), line
        assert inspect.iscoroutinefunction(found) == line.startswith("async "), line
        if has_parameters:
            assert_accepts(found, parameters)


@pytest.mark.parametrize("changed", ["a", "a, c=1", "b=1, a=1", "a, b=2", "a, b", "a, *, b=1", "a, b=1, *, c"])
def test_an_incompatible_signature_is_detected(changed):
    assert_accepts(lambda a, b=1, c=2, **more: None, "a, b=1")
    with pytest.raises(AssertionError):
        assert_accepts(eval(f"lambda {changed}: None"), "a, b=1")


def test_a_protocol_runs_as_it_did(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert rumormill.testing.run(PROTOCOL, seed=7)["digest"] == "283d2a84f2461caa66ae8582be114111"
    found = rumormill.testing.explore(PROTOCOL, range(1, 2))
    assert found["held"] == 1
    assert {"few_greetings", "all_greetings", "none_from_itself", "all_running"} <= set(found["checked"])
    with pytest.raises(AssertionError, match="few_greetings was violated"):
        rumormill.testing.explore(PROTOCOL, range(1, 2), limit=1)
