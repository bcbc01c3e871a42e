"""Waits until a new Kubernetes pod can reach the database: network plugins apply policies only after some seconds."""

from __future__ import annotations

import os

import sqlalchemy as sa

from polyshare.core.waiting import wait_until
from polyshare.registry.catalogue.urls import parse_url, server_parameters, servers_of

_SECONDS = 20  # kube-router takes about 1.5 s; the rest is a margin for busy nodes


def wait_for_network_policy(database: str) -> None:
    """In a pod, wait until the database answers. If it never does, the first query reports the cause."""
    if "KUBERNETES_SERVICE_HOST" not in os.environ:
        return
    url = parse_url(database)
    if any(server.host for server in servers_of(url)):
        wait_until(lambda: _answers(url), _SECONDS, pause=0.5)


def _answers(url: sa.URL) -> bool:
    """Whether the server accepts connections, as pg_isready checks. A starting server already has an open port."""
    from psycopg import conninfo, pq  # late: SQLite doesn't need it

    server = conninfo.make_conninfo(user=url.username, connect_timeout=2, **server_parameters(servers_of(url)))
    return pq.PGconn.ping(server.encode()) == pq.Ping.OK
