"""Signing in to the web page. `web.pages` has the page itself."""
