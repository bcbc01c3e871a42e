"""The values and the plumbing that all other parts share.

This part runs everywhere: in the client, in the functions and around jobs. It knows neither the database nor the
sandbox, and keeps no state.

`domain` has frozen values and the rules about them, such as manifests and metadata. `api` has the bodies of HTTP
requests and answers, and `events` the messages between the functions. `disk` reads and writes local files. `transport`
sends HTTP requests, and `http` helps to answer them. `telemetry` has logs, metrics and traces, and `advice` has
messages that depend on the user's machine.

Read these first: domain/assets.py, domain/manifest.py and api/fetch_asset.py.

Other parts may import every module here. So add only code that several parts need.
"""
