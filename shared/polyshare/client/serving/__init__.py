"""A verified model on a user's machine. Of the core, only `Client` and the table of commands use this package.

`model` loads a model that predicts, and `runtime` opens its files. `follower` keeps a model current as its alias moves,
and `link` does so for programs that read files. `server` answers predictions over HTTP, and `commands` has `serve` and
`fetch --watch`.
"""
