"""Tests the constructor of `VisualCommunity`."""

from rumormill import VisualCommunity, VisualDispersy


def test_a_community_takes_its_dispersy() -> None:
    class Flood(VisualCommunity):
        pass

    dispersy = VisualDispersy()
    assert Flood(dispersy).dispersy is dispersy
    assert Flood(dispersy, "master", "member").dispersy is dispersy
    assert Flood(dispersy=dispersy).dispersy is dispersy
    assert Flood().dispersy is VisualCommunity.dispersy


def test_another_base_class_gets_the_arguments() -> None:
    class Base:
        def __init__(self, settings: str) -> None:
            self.settings = settings

    class Flood(VisualCommunity, Base):
        pass

    assert Flood("mine").settings == "mine"
