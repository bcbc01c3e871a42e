"""The addresses of hosts, and the URLs of the registry's functions."""

from __future__ import annotations

import socket


def resolve(host: str) -> list[str]:
    """The addresses of a host, by the system's resolver. Raises OSError."""
    return list(dict.fromkeys(str(found[4][0]) for found in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)))


def function_url(template: str, function: str) -> str:
    """The URL of a function, from a template with {function}. Host names have `run-job` for `run_job`."""
    scheme, _, rest = template.partition("://")
    host, slash, path = rest.partition("/")
    host = host.replace("{function}", function.replace("_", "-"))
    return f"{scheme}://{host}{slash}{path.replace('{function}', function)}"
