"""The checks of examples/workloads/kvrocks."""

import pytest
from workload_checks import history, load

_, CHECKS = load("kvrocks")
WHOLE = {"set:1": [2, ["a", "b"]]}
SHORT = {"set:1": [2, ["a"]]}


@pytest.mark.parametrize(
    ("name", "f", "allowed", "forbidden"),
    [("sizes", "dump", WHOLE, SHORT), ("replica_agrees", "compare", [WHOLE, WHOLE], [WHOLE, SHORT])],
)
def test_a_check_names_the_key_that_lacks_an_element(name, f, allowed, forbidden):
    CHECKS[name](history([(f, None, allowed)]))
    with pytest.raises(AssertionError, match="set:1"):
        CHECKS[name](history([(f, None, forbidden)]))
