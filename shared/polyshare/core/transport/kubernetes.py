"""The API server of a Kubernetes cluster, through the official client (package `kubernetes`, extra `cluster`).

Objects are plain JSON. All kinds, custom resources too, go through the client's dynamic part: importing its typed
classes for Secrets, pods and Jobs would take another 0.7 s of CPU.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from datetime import datetime
from pathlib import Path
from typing import Any

from polyshare.core.advice.installing import install_extra
from polyshare.core.waiting import polls
from polyshare.errors import Conflict, Invalid, Misconfigured, PolyshareError, Unavailable

try:
    from kubernetes import config
    from kubernetes.client import ApiClient, Configuration
    from kubernetes.dynamic import DynamicClient, Resource
    from kubernetes.dynamic.exceptions import DynamicApiError
    from urllib3.exceptions import HTTPError
    from yaml import YAMLError
except ImportError as error:
    raise Misconfigured(f"the Kubernetes client is not installed: {install_extra('cluster')}") from error

Object = dict[str, Any]
_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_TIMEOUT = 10.0, 30.0  # seconds to connect, and between two reads
_PAGE = 500
_LOG_PATIENCE = 5.0  # seconds
_LOG_IS_GONE = b"unable to retrieve container logs for "  # the kubelet sends this with status 200


def kind(group_version: str, plural: str, *, namespaced: bool = True) -> Resource:
    """A kind of object, such as `kind("batch/v1", "jobs")`."""
    group, _, version = group_version.rpartition("/")
    prefix = "apis" if group else "api"
    return Resource(prefix=prefix, group=group, api_version=version, kind=plural, name=plural, namespaced=namespaced)


WORKFLOWS = kind("argoproj.io/v1alpha1", "workflows")
JOBS = kind("batch/v1", "jobs")
PODS = kind("v1", "pods")
CLAIMS = kind("v1", "persistentvolumeclaims")
SECRETS = kind("v1", "secrets")
EVENTS = kind("v1", "events")


def condition_of(thing: Object | None, name: str) -> Object:
    """An object's condition of this type; empty if it has none."""
    status = (thing or {}).get("status") or {}
    return next((dict(found) for found in status.get("conditions") or () if found["type"] == name), {})


def unix_time(timestamp: str) -> float:
    """The seconds of a time in an object."""
    return datetime.fromisoformat(timestamp).timestamp()


class AccountRefused(Unavailable):
    """The API server does not accept the account, or the account lacks a right."""


class _Missing(Unavailable):
    """The API server answered 404."""


class KubernetesApi:
    """The objects of one namespace; of all namespaces where `namespace` is empty.

    Raises Unavailable when the server can't be reached or refuses the account, Conflict for an object that exists,
    Invalid for one that the server rejects.
    """

    def __init__(self, client: ApiClient, namespace: str) -> None:
        self.client, self.namespace = client, namespace
        self.server = str(client.configuration.host)
        self.dynamic = DynamicClient(client, discoverer=lambda *_: None)  # `kind` needs no discovery

    @classmethod
    def of_service_account(
        cls, url: str = "", token_file: str = "", ca_file: str = "", namespace: str = ""
    ) -> KubernetesApi:
        """Log in as a service account; by default the pod's own. Raises Misconfigured if there is none."""
        host = os.environ.get("KUBERNETES_SERVICE_HOST", "")
        if not url and not host:
            raise Misconfigured("POLYSHARE_RUNNER_API is not set, and this is no pod: set it to the API server's URL")
        host = f"[{host}]" if ":" in host else host
        url = url or f"https://{host}:{os.environ.get('KUBERNETES_SERVICE_PORT', '443')}"
        namespace = namespace or _read(_ACCOUNT / "namespace", "POLYSHARE_RUNNER_NAMESPACE")
        configuration = Configuration(host=url, no_proxy="*", retries=0)
        if url.startswith("https:"):
            configuration.ca_cert_data = _read(Path(ca_file or _ACCOUNT / "ca.crt"), "POLYSHARE_RUNNER_CA_FILE")

        def refresh(configuration: Configuration) -> None:
            """Read the token for each request: the kubelet renews it."""
            token = _read(Path(token_file or _ACCOUNT / "token"), "POLYSHARE_RUNNER_TOKEN_FILE")
            configuration.api_key["BearerToken"] = f"Bearer {token}"

        configuration.refresh_api_key_hook = refresh
        refresh(configuration)
        return cls(ApiClient(configuration), namespace)

    @classmethod
    def of_kubeconfig(cls, namespace: str | None) -> KubernetesApi:
        """The current context of KUBECONFIG, or of ~/.kube/config; with None, its namespace. Raises Misconfigured."""
        try:
            file = os.environ.get("KUBECONFIG")
            client = config.new_client_from_config(file, client_configuration=Configuration(retries=0))
            if namespace is None:
                _, current = config.list_kube_config_contexts(file)
                namespace = str(current["context"].get("namespace") or "default")
        except (config.ConfigException, YAMLError, OSError, ValueError, TypeError, KeyError) as error:
            raise Misconfigured(f"the kubeconfig can't be used: {error}") from error
        return cls(client, namespace)

    def at(self, namespace: str) -> KubernetesApi:
        """The same cluster, another namespace."""
        return KubernetesApi(self.client, namespace)

    def get(self, kind: Resource, name: str) -> Object | None:
        """An object, or None."""
        return self.read(kind.path(name, self.namespace))

    def read(self, path: str) -> Object | None:
        """The answer to a GET request for any path, or None."""
        with suppress(_Missing):
            return dict(self._call(self.dynamic.request, "get", path))
        return None

    def served(self, group_version: str) -> set[str]:
        """The plural names of the kinds in an API group, such as `argoproj.io/v1alpha1`; none if it is missing."""
        group = self.read(f"/apis/{group_version}") or {}
        return {resource["name"] for resource in group.get("resources", ())}

    def list(self, kind: Resource, labels: str = "", fields: str = "", *, metadata: bool = False) -> list[Object]:
        """All objects that match the selectors; only the metadata of each if `metadata` is set."""
        form = ";as=PartialObjectMetadataList;v=v1;g=meta.k8s.io" if metadata else ""
        found: list[Object] = []
        following = None
        while True:
            page = self._call(
                self.dynamic.get,
                kind,
                namespace=self.namespace,
                label_selector=labels or None,
                field_selector=fields or None,
                limit=_PAGE,
                _continue=following,
                header_params={"Accept": f"application/json{form}"},
            )
            found += page.get("items") or ()
            following = (page.get("metadata") or {}).get("continue")
            if not following:
                return found

    def create(self, kind: Resource, body: Mapping[str, Any]) -> Object:
        """Raises Conflict if it exists."""
        return dict(self._call(self.dynamic.create, kind, body, namespace=self.namespace))

    def apply(self, kind: Resource, body: Mapping[str, Any]) -> None:
        """Create or update an object by server-side apply. Fields that `body` lacks keep the values that others set."""
        options = {"field_manager": "polyshare", "force_conflicts": True}
        self._call(self.dynamic.server_side_apply, kind, body, namespace=self.namespace, **options)

    def patch(self, kind: Resource, name: str, body: Mapping[str, Any]) -> None:
        """Apply a merge patch. Does nothing if the object does not exist."""
        merge = "application/merge-patch+json"
        with suppress(_Missing):
            self._call(self.dynamic.patch, kind, body, name, self.namespace, content_type=merge)

    def delete(self, kind: Resource, name: str = "", *, labels: str = "", at_once: bool = False) -> None:
        """Delete one object, or all with these labels, and what they own. Does nothing if there are none.

        `at_once` removes a pod without waiting for its kubelet.
        """
        with suppress(_Missing):
            self._call(
                self.dynamic.delete,
                kind,
                name or None,
                self.namespace,
                label_selector=labels or None,
                propagation_policy="Background",
                grace_period_seconds=0 if at_once else None,
            )

    def log(self, pod: str, container: str, **options: int | str) -> Iterator[bytes]:
        """The output of a container, in chunks; none if it has not started, or is gone. `options` are the API's."""
        with self._translated():
            answer = self._open_log(pod, container, options)
            if answer is None:
                return
            with answer:
                chunks = answer.stream(1 << 16)
                first = next(chunks, b"")
                if not first.startswith(_LOG_IS_GONE):
                    yield first
                    yield from chunks

    def _open_log(self, pod: str, container: str, options: Mapping[str, int | str]) -> Any:
        """Opens the stream of a container's log, or returns None.

        A server error is often brief, so this retries. If the error lasts, the node is lost, and the job must go on
        without the log.
        """
        for _ in polls(_LOG_PATIENCE, pause=1.0):
            try:
                return self.dynamic.request(
                    "get",
                    f"{PODS.path(pod, self.namespace)}/log",
                    query_params=[("container", container), *options.items()],
                    header_params={"Accept": "*/*"},
                    serialize=False,
                    _request_timeout=_TIMEOUT,
                )
            except DynamicApiError as error:
                if error.status < 500:
                    break
        return None

    def _call(self, call: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        with self._translated():
            return call(*arguments, **options, serializer=lambda _, found: found, _request_timeout=_TIMEOUT)

    @contextmanager
    def _translated(self) -> Iterator[None]:
        try:
            yield
        except DynamicApiError as error:
            raise self._problem(error) from error
        except HTTPError as error:
            reason = getattr(error, "reason", None) or error
            raise Unavailable(f"the API server {self.server} does not answer: {reason}") from error

    def _problem(self, error: DynamicApiError) -> PolyshareError:
        message = f"the API server {self.server} answered {error.status}: {str(error.summary()).strip()[:500]}"
        if error.status == 404:
            return _Missing(f"{message}. Is this kind of object installed, and does the namespace exist?")
        if error.status == 409:
            return Conflict(message)
        if error.status in (400, 422):
            return Invalid(message)
        if error.status == 401 or " cannot " in message:  # a quota is answered 403 too
            advice = "The account is refused: check the kubeconfig, or the service account's token and roles"
            return AccountRefused(f"{message}. {advice}")
        return Unavailable(message)


def _read(path: Path, setting: str) -> str:
    try:
        return path.read_text().strip()
    except OSError as error:
        raise Misconfigured(f"{path} can't be read ({error.strerror}): set {setting}") from error
