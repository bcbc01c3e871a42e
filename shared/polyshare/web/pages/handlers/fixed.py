"""Pages and files that are the same for everybody."""

from __future__ import annotations

from polyshare.web import pages, reference
from polyshare.web.pages import Page
from polyshare.web.route import Answer, Call


def http_reference(call: Call) -> Answer:
    """The routes and their fields."""
    return Answer(200, Page("reference.html", reference.readable(call.ports.settings)))


def static(call: Call) -> Answer:
    """A stylesheet or script of the pages."""
    return Answer(200, pages.static(call.path["name"]))


def verify(call: Call) -> Answer:
    """Verify files in the browser."""
    return Answer(200, pages.verifier())
