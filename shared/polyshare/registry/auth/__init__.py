"""The adapters that identify callers and count their requests. `web.access` applies them to a request."""
