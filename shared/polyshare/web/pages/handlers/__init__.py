"""The handlers of the function page. `web.pages` renders their answers."""
