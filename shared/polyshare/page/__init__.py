"""The registry's web page. It runs in the function `page`, whose routes are in the repository's folder functions/page.

`handlers` answer the routes, `views` prepare what they show of an asset, and `templates` and `static` are sent to the
browser. `sign_in` has the sessions. `function` and `rendering` turn a handler's answer into a response.

A page is answered as JSON if the request accepts `application/json` and not `text/html`. Pages load nothing from other
hosts, and work without JavaScript.

Read these first: function.py, handlers/assets.py and templates/asset.html.

The page may import all modules of the registry. No other part imports it.
"""
