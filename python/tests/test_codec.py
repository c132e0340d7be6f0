"""Messages, timers and stored values keep their types."""

import enum
import json
import math
from collections import defaultdict, deque
from dataclasses import dataclass
from typing import Any, NamedTuple

import pytest

from rumormill import _kind
from rumormill._codec import pack, unpack


class Role(enum.Enum):
    LEADER = object()


class Level(enum.IntFlag):
    READ = 1
    WRITE = 2


class Lease(NamedTuple):
    owner: int


@dataclass(frozen=True, slots=True)
class Box:
    value: Any

    @dataclass
    class Doubled:
        number: int

        def __post_init__(self):
            self.number *= 2
            self.is_doubled = True


@pytest.mark.parametrize(
    "value",
    [
        Box((1, (2.5, "é"), [None, True])),
        Box({(1, 2): {Box(3)}, 4: frozenset({Role.LEADER})}),
        Box([Level.READ, Level.READ | Level.WRITE, Lease(2), b"\xff", float("-inf"), deque([1], 3)]),
        Box({"py:set": [1]}),
        ["vote", {"for": Box(())}],
        {1, 2},
        Role.LEADER,
    ],
)
def test_a_value_keeps_its_types(value):
    assert repr(unpack(pack(value))) == repr(value)


def test_the_receiver_does_not_initialize_a_dataclass_again():
    assert vars(unpack(pack(Box.Doubled(2)))) == {"number": 4, "is_doubled": True}


def test_plain_json_is_written_as_by_the_standard_library():
    value = {"a": (1, Lease(2), Level.READ), 3: ["é\n", 0.1, 1 << 70], "py:x": "py:y"}
    assert pack(value) == json.dumps(value, separators=(",", ":"))
    assert unpack(pack(value)) == json.loads(json.dumps(value))


@pytest.mark.parametrize(
    "value",
    [{"py:lang": "3.11"}, {"py:tuple": [1]}, [{"a": {"py:dict": {"py:set": []}}}], {"py:x": Box(2)}],
)
def test_a_dict_that_looks_like_a_tagged_value_stays_a_dict(value):
    assert unpack(pack(value)) == value


@pytest.mark.parametrize("value", [math.inf, {"a": [-math.inf, 0.5, math.nan]}, [Box(1), {"py:x": math.inf}]])
def test_a_float_that_json_lacks_travels_in_plain_values_too(value):
    assert repr(unpack(pack(value))) == repr(value)


def test_an_infinite_key_becomes_a_string_as_in_the_standard_library():
    value = {math.inf: 1, 0.5: 2}
    assert unpack(pack(value)) == json.loads(json.dumps(value))


def test_equal_sets_have_the_same_text():
    assert list({0, 8}) != list({8, 0})
    assert pack({0, 8, "a"}) == pack({"a", 8, 0}) == '{"py:set":[0,8,"a"]}'


def test_the_kind_is_the_name_of_the_class_or_member():
    messages = [Box.Doubled(1), Role.LEADER, [Role.LEADER], Lease(1), {1}]
    assert list(map(_kind, messages)) == ["Doubled", "LEADER", "LEADER", "message", "message"]


def test_a_value_that_cannot_travel_is_an_error():
    @dataclass
    class Local:
        pass

    with pytest.raises(TypeError, match="Local; define it at the top level"):
        pack(Local())
    with pytest.raises(TypeError, match="type defaultdict cannot be sent"):
        pack(Box(defaultdict(int)))
    with pytest.raises(TypeError, match=r"Renamed is not a dataclass"):
        unpack('{"py:Renamed":{}}')
    with pytest.raises(TypeError, match=r"JSONDecoder is not a dataclass"):
        unpack('{"py:json:JSONDecoder":{}}')
