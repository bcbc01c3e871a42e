"""The registry's web page. The core does not import this package; `functions/page` lists its routes.

`handlers` answer the routes, `views` prepare what they show of an asset, and `templates` and `static` are sent to the
browser. `sign_in` has the sessions. `function` and `rendering` turn a handler's answer into a response.

A page is answered as JSON if the request accepts `application/json` and not `text/html`. Pages load nothing from other
hosts, and work without JavaScript.
"""
