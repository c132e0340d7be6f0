"""Run `pytest` in this folder."""

import rumormill.testing


def test_properties_hold_under_a_nemesis():
    # Each seed gets its own mix of crashes, partitions, pauses, and lost or late messages.
    rumormill.testing.explore("experiments/gossip.star", seeds=range(1, 101), peers=5, nemesis="500ms")
