"""HTML pages: templates, the session's cookie, and their JSON twins.

A page is answered as JSON if the request accepts `application/json` and not `text/html`. Pages load nothing from other
hosts, and work without JavaScript.
"""

from polyshare.web.pages.answers import File, Page, Redirect, path_of
from polyshare.web.pages.visitors import COOKIE, SIGN_IN_COOKIE, check_publisher, cookie, wants_json

__all__ = ["COOKIE", "SIGN_IN_COOKIE", "File", "Page", "Redirect", "check_publisher", "cookie", "path_of", "wants_json"]
