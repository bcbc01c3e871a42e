"""The messages of earlier releases still lead to a page of the manual."""

import pytest

from tests.support.documentation.manual import PAGES, POINTERS, pages_named_in
from tests.support.machines.releases import RELEASES, checkout

pytestmark = pytest.mark.slow


def test_pages_that_a_release_names_lead_somewhere():
    named = {page for commit in RELEASES.values() for page in pages_named_in(checkout(commit))}
    assert POINTERS <= named <= PAGES.keys()
