"""The handlers of the function page. `page.rendering` renders their answers."""
