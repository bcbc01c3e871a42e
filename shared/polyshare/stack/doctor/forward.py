"""Port forwarding to servers inside a cluster, through its API server, for `doctor --cluster`."""

from __future__ import annotations

import re
import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlsplit

from polyshare.core.transport.kubernetes import PODS, KubernetesApi, kind
from polyshare.errors import NotFound, Unavailable

_SERVICES, _ENDPOINTS = kind("v1", "services"), kind("v1", "endpoints")
_INSIDE = re.compile(r"(?P<name>[a-z0-9-]+)(\.(?P<namespace>[a-z0-9-]+)(\.svc(\.[a-z0-9.-]+)?)?)?")


def readiness(api: KubernetesApi, pod: str, port: int) -> str | None:
    """The body of a pod's /readyz response, for any status code; None if the API server can't reach the pod."""
    from kubernetes.client.exceptions import ApiException
    from urllib3.exceptions import HTTPError

    path = f"{PODS.path(f'{pod}:{port}', api.namespace)}/proxy/readyz"
    try:
        return str(api.dynamic.request("get", path, _request_timeout=10))
    except ApiException as error:
        answer = str(error.body or "")
        return None if answer.startswith("{") else answer[:200] or None  # JSON: an error of the API server itself
    except HTTPError:
        return None


@contextmanager
def reach(api: KubernetesApi, url: str) -> Iterator[tuple[str, int]]:
    """The host and port of a URL's server; a forwarded port if the server is inside the cluster."""
    parts = urlsplit(url)
    host, port = parts.hostname or "", parts.port or {"https": 443, "postgresql": 5432}.get(parts.scheme, 80)
    inside = _INSIDE.fullmatch(host)
    if inside is None:
        yield host, port
        return
    there = api.at(inside["namespace"] or api.namespace)
    target = _pod_behind(there, inside["name"], port)
    if target is None:
        if host != "localhost" and (inside["namespace"] is None or ".svc" in host):
            raise NotFound(f"{url} names the Service {there.namespace}/{inside['name']}, which does not exist")
        yield host, port
        return
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=_forward, args=(listener, there, *target), daemon=True).start()
    try:
        yield "127.0.0.1", listener.getsockname()[1]
    finally:
        listener.close()


def _pod_behind(api: KubernetesApi, service: str, port: int) -> tuple[str, int] | None:
    """A ready pod behind a Service's port, and the pod's port; None if the Service does not exist."""
    found, endpoints = api.get(_SERVICES, service), api.get(_ENDPOINTS, service)
    if found is None or endpoints is None:
        return None
    names = {p["port"]: p.get("name") for p in found["spec"]["ports"]}
    for subset in endpoints.get("subsets") or ():
        ports = {p.get("name"): p["port"] for p in subset.get("ports") or ()}
        for address in subset.get("addresses") or ():
            if address.get("targetRef", {}).get("kind") == "Pod" and names.get(port) in ports:
                return address["targetRef"]["name"], ports[names.get(port)]
    raise Unavailable(f"no pod is ready behind port {port} of the Service {api.namespace}/{service}")


def _forward(listener: socket.socket, api: KubernetesApi, pod: str, port: int) -> None:
    from kubernetes.client import ApiClient, CoreV1Api
    from kubernetes.stream import portforward

    while True:
        try:
            near, _ = listener.accept()
        except OSError:  # closed
            return
        # Use a separate client: opening a stream changes how the client makes requests.
        core = CoreV1Api(ApiClient(api.client.configuration))
        try:
            far = portforward(core.connect_get_namespaced_pod_portforward, pod, api.namespace, ports=str(port))
        except Exception:  # any failure closes the local connection
            near.close()
            continue
        for source, target in ((near, far.socket(port)), (far.socket(port), near)):
            threading.Thread(target=_copy, args=(source, target), daemon=True).start()


def _copy(source: Any, target: Any) -> None:
    try:
        while data := source.recv(65536):
            target.sendall(data)
    except OSError:
        pass
    finally:
        target.close()
