"""Identifies the user: a sign-in at an OpenID Connect issuer, a link for the browser, and SSH signatures."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.client.auth.browser import open_link
    from polyshare.client.auth.device_flow import ProfileToken, sign_in
else:
    __getattr__, __dir__ = import_on_use(__file__)
