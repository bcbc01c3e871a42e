"""The HTTP layer of the functions: it turns requests and events into calls of handlers, and errors into answers.

`route` defines a route, and `function` the application that serves a list of routes. `serve` runs one function in a
container.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.auth.tokens import AUDIENCE, is_secret
    from polyshare.registry.web.function import ApiFunction
    from polyshare.registry.web.route import Answer, Call, Route
    from polyshare.registry.web.serve import application
else:
    __getattr__, __dir__ = import_on_use(__file__)

FUNCTIONS = (
    "register_dataset",
    "register_model",
    "translate",
    "evaluate",
    "query_status",
    "fetch_asset",
    "prove",
    "catalogue",
    "page",
    "hf",
    "govern",
    "webhooks",
    "mlaas",
    "complete_job",
    "anchor",
    "run_job",
    "sweep",
)
