"""References are printed as they are parsed."""

from types import SimpleNamespace

import pytest

from polyshare.core.domain.assets import Reference, alias_reference, reference_of

ID = "0199c3a0-5e1b-7c2d-8e3f-0123456789ab"


@pytest.mark.parametrize("text", [ID, "acme/late", "acme/late@3", "acme/late@production"])
def test_reference_prints_the_text_that_it_parsed(text):
    assert str(Reference.parse(text)) == text


@pytest.mark.parametrize(
    ("name", "version", "expected"), [("late", 3, "acme/late@3"), ("late", None, ID), (None, None, ID)]
)
def test_reference_of_an_asset_means_exactly_that_asset(name, version, expected):
    assert reference_of(SimpleNamespace(id=ID, organisation="acme", name=name, version=version)) == expected


def test_alias_replaces_the_version():
    asset = SimpleNamespace(id=ID, organisation="acme", name="late", version=3)
    assert alias_reference(asset, "production") == "acme/late@production"
