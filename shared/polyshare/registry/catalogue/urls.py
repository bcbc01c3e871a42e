"""Parses database URLs with several hosts. SQLAlchemy accepts these only in the query; libpq also as `a:1,b:2`."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import NamedTuple
from urllib.parse import unquote

import sqlalchemy as sa

from polyshare.errors import Misconfigured

_SEVERAL_HOSTS = re.compile(
    r"(?P<start>postgres[\w+]*://([^:/]*(:[^@]*)?@)?)(?P<hosts>[^/?@]*,[^/?@]*)(?P<end>[/?].*)?"
)
_HOST_AND_PORT = re.compile(r"(\[(?P<ipv6>.+)\]|(?P<name>[^:]*))(:(?P<port>[0-9]*))?")


class Server(NamedTuple):
    host: str
    port: int | None


def parse_url(text: str) -> sa.URL:
    """Parse a database's URL. Raises Misconfigured, without quoting the URL, which can contain a password."""
    several = _SEVERAL_HOSTS.fullmatch(text)
    try:
        if several is None:
            url = sa.make_url(text)
            servers = servers_of(url)
        else:
            url = sa.make_url(several["start"] + (several["end"] or ""))
            servers = _with_ports([unquote(host) for host in several["hosts"].split(",")], _listed(url, "port"))
    except (sa.exc.ArgumentError, ValueError):
        raise Misconfigured(
            "the database's URL is not valid: write postgresql://USER@HOST:PORT/DATABASE, with commas between hosts"
        ) from None
    return with_servers(url, servers) if len(servers) > 1 else url


def servers_of(url: sa.URL) -> list[Server]:
    """The servers that a URL names, in the order in which they are tried. Without a host, libpq uses its default."""
    hosts = _listed(url, "host") or [url.host or ""]
    ports = _listed(url, "port") or [str(url.port or "")]
    return _with_ports(hosts, ports)


def with_servers(url: sa.URL, servers: Sequence[Server]) -> sa.URL:
    """The URL of the same database on these servers, in a form that both SQLAlchemy and libpq read."""
    query = {**url.query, **server_parameters(servers)}
    return sa.URL.create(url.drivername, url.username, url.password, database=url.database, query=query)


def server_parameters(servers: Sequence[Server]) -> dict[str, str]:
    """libpq's parameters `host` and `port`."""
    hosts = ",".join(server.host for server in servers)
    ports = ",".join(str(server.port or "") for server in servers)
    return {"host": hosts, "port": ports}


def _listed(url: sa.URL, name: str) -> list[str]:
    """The values of a parameter that is repeated, or has commas."""
    return [item for value in url.normalized_query.get(name, ()) for item in value.split(",")]


def _with_ports(hosts: list[str], ports: list[str]) -> list[Server]:
    """Pair each host with a port. Raises ValueError.

    `ports` apply to the hosts that name no port themselves. The list has one port for each host, or one for all.
    """
    if len(ports) < 2:
        ports = (ports or [""]) * len(hosts)
    return [_server(host, port) for host, port in zip(hosts, ports, strict=True)]


def _server(host: str, port: str) -> Server:
    """Raises ValueError."""
    if parts := _HOST_AND_PORT.fullmatch(host):
        host = parts["ipv6"] or parts["name"]
        port = parts["port"] or port
    elif host.count(":") == 1 and not host.startswith("/"):  # neither an IPv6 address nor the folder of a socket
        raise ValueError("the port is not a number")
    return Server(host, int(port) if port else None)
