"""An API server that replays recorded answers of a real one (tests/vectors/cluster), with changes made by a test.

`KUBECONFIG=… python -m harness.cluster.cluster_api NAMESPACE > tests/vectors/cluster/whole.json` records one.
A function that is newer than the recordings has a renamed copy of another function's Service in them.
"""

from __future__ import annotations

import copy
import json
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from urllib.parse import unquote

from harness.paths import VECTORS
from harness.servers.http_server import QuietHandler, listening

_NOISE = {  # fields that differ each time, or that no check reads
    *("managedFields", "uid", "resourceVersion", "creationTimestamp", "generation", "selfLink", "ownerReferences"),
    *("annotations", "securityContext", "tolerations", "resources", "livenessProbe", "readinessProbe", "matchLabels"),
    *("observedGeneration", "lastTransitionTime", "lastUpdateTime", "lastProbeTime", "podIP", "podIPs", "hostIPs"),
    *("affinity", "args", "verbs", "shortNames", "categories", "storageVersionHash", "templates", "traffic", "url"),
    *("images", "nodeInfo"),
}
_API_ENDPOINTS = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
_UNREAD = ("volumes", "env", "volumeMounts", "ports", "containers", "initContainers")  # except those of functions


def paths(namespace: str) -> list[str]:
    """The paths that `doctor --cluster` lists."""
    groups = ("serving.knative.dev/v1", "eventing.knative.dev/v1", "sources.knative.dev/v1", "argoproj.io/v1alpha1")
    listed = ("services", "revisions"), ("brokers", "triggers"), ("pingsources",), ("workflowtemplates",)
    return [
        "/version/",
        *(f"/apis/{group}" for group in groups),
        *(f"/apis/apps/v1/namespaces/{of}/deployments" for of in ("knative-serving", "knative-eventing")),
        "/apis/apps/v1/deployments",
        f"/api/v1/namespaces/{namespace}/pods",
        "/api/v1/nodes",
        _API_ENDPOINTS,
        f"/apis/networking.k8s.io/v1/namespaces/{namespace}/networkpolicies/steps",
        *(
            f"/apis/{group}/namespaces/{namespace}/{k}"
            for group, kinds in zip(groups, listed, strict=True)
            for k in kinds
        ),
    ]


def read(name: str) -> dict[str, Any]:
    """The answers of a recorded cluster, by path; a copy that the test may change."""
    return copy.deepcopy(json.loads((VECTORS / "cluster" / f"{name}.json").read_text()))


@contextmanager
def api_server(answers: dict[str, Any], folder: Path, *, refuse: int = 0) -> Iterator[Path]:
    """Serve the answers, and 404 for other paths. Yields the path of a kubeconfig.

    A text is served as a pod's 503, and a number as the status of a refusal. Bytes are a log.
    The answer to another method than GET has a key such as `POST PATH`, and is a function of the request's body.
    """

    class Handler(QuietHandler):
        def do_GET(self) -> None:
            path = unquote(self.path.partition("?")[0])
            found = answers.get(path, answers.get(path.rstrip("/")))
            if self.command != "GET":
                body = self.rfile.read(int(self.headers.get("content-length") or 0))
                found = answers.get(f"{self.command} {path}", lambda _: 403)(json.loads(body or "null"))
            refusal = found if isinstance(found, int) else refuse
            if refusal or self.headers.get("authorization") != "Bearer mine":
                message = f'forbidden: User "reader" cannot get path "{path}"'
                return self._answer(refusal or 401, {"message": message, "kind": "Status"})
            if found is None:
                return self._answer(404, {"message": f"{path} not found", "kind": "Status"})
            return self._answer(503 if isinstance(found, str) else 200, found)

        do_POST = do_DELETE = do_GET

        def _answer(self, status: int, body: Any) -> None:
            data = _encoded(body)
            self.send_response(status)
            self.send_header("content-type", "application/json")
            self.send_header("content-length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)

    with listening(Handler) as url:
        config = folder / "kubeconfig"
        named = {
            "clusters": [{"name": "c", "cluster": {"server": url}}],
            "users": [{"name": "u", "user": {"token": "mine"}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "x",
        }
        config.write_text(json.dumps({"apiVersion": "v1", "kind": "Config", **named}))
        yield config


def _encoded(body: Any) -> bytes:
    if isinstance(body, bytes):
        return body
    return body.encode() if isinstance(body, str) else json.dumps(body).encode()


def _recorded(namespace: str) -> dict[str, Any]:
    found = {}
    for path in paths(namespace):
        done = subprocess.run(["kubectl", "get", "--raw", path], capture_output=True, text=True, check=False)
        if done.returncode == 0:
            function = path.endswith("/serving.knative.dev/v1/namespaces/" + namespace + "/services")
            answer = json.loads(done.stdout)
            unread = () if function or path == _API_ENDPOINTS else _UNREAD
            found[path] = _short(answer, unread) if "items" in answer else answer
    argo = found["/apis/apps/v1/deployments"]
    argo["items"] = [item for item in argo["items"] if item["metadata"]["namespace"] == "argo"]
    return found


def _short(value: Any, unread: tuple[str, ...]) -> Any:
    if isinstance(value, dict):
        kept = {k: _short(v, unread) for k, v in value.items() if k not in _NOISE}
        return {
            k: [_named(c) for c in v] if k == "containers" and unread else v
            for k, v in kept.items()
            if k not in unread or k == "containers"
        }
    return [_short(item, unread) for item in value] if isinstance(value, list) else value


def _named(container: Any) -> Any:
    return {k: v for k, v in container.items() if k in ("name", "image")}


if __name__ == "__main__":
    lines = [f"{json.dumps(path)}: {json.dumps(body, sort_keys=True)}" for path, body in _recorded(sys.argv[1]).items()]
    print("{\n" + ",\n".join(lines) + "\n}")
