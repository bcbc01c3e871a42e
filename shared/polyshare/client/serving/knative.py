"""The Kubernetes objects that run `polyshare serve` as a Knative Service."""

from __future__ import annotations

import json
import os
import re
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from polyshare.client.fetching.copies import required
from polyshare.client.profile import ALLOW_HTTP, Profile
from polyshare.core.domain.assets import Reference
from polyshare.errors import Invalid, Misconfigured
from polyshare.verify.ledger import trust_root_document

_PORT = 8080
_TRUST, _STATE = "/etc/polyshare", "/var/lib/polyshare"
_LONGEST_NAME = 50  # Knative appends to it
_CONCURRENCY = 100  # requests for one pod. It is below the server's own limit, so a burst waits in Knative's queue.
_STARTUP_SECONDS = 3600  # for the model's download. Knative's progress deadline usually ends it earlier.
_REQUESTS = {"cpu": "100m", "memory": "256Mi"}  # enough for a small model. There are no limits: models differ.
_CERTIFICATE = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")
_TAINT = re.compile(r"(?P<key>[\w./-]+)(=(?P<value>[\w.-]*))?(:(?P<effect>NoSchedule|PreferNoSchedule|NoExecute))?")


def knative_objects(
    ref: str,
    image: str,
    profile: Profile,
    options: Sequence[str],
    node_selector: Mapping[str, str] = {},
    tolerations: Sequence[str] = (),
) -> list[dict[str, Any]]:
    """A ConfigMap with the profile's trust root, and the Service. Neither has a token.

    The Service takes its tokens from the optional Secret of its own name: `registry` and `callers`.
    `tolerations` are written like the taints of `kubectl taint`. Raises Invalid for others.
    """
    name = _name(ref)
    files = {"trust.json": json.dumps(trust_root_document(required(profile.trust_root())), indent=2)}
    values = {"POLYSHARE_URL": profile.url, "XDG_STATE_HOME": _STATE, "TMPDIR": _STATE}
    if profile.allow_http:
        values[ALLOW_HTTP] = "1"
    if authority := profile.authority or _authorities_of_environment():
        files["authority.pem"] = authority
        values["SSL_CERT_FILE"] = f"{_TRUST}/authority.pem"
    variables: list[dict[str, Any]] = [{"name": key, "value": value} for key, value in values.items()]
    for variable, key in (("POLYSHARE_TOKEN", "registry"), ("POLYSHARE_SERVE_TOKEN", "callers")):
        secret = {"name": name, "key": key, "optional": True}
        variables.append({"name": variable, "valueFrom": {"secretKeyRef": secret}})
    listening = ["--host", "", "--port", str(_PORT), "--without-token"]  # only the cluster reaches the Service
    container = {
        "image": image,
        "command": ["/usr/bin/python3", "-m", "polyshare.cli"],
        "args": ["serve", ref, *listening, "--trust", f"{_TRUST}/trust.json", *options],
        "ports": [{"containerPort": _PORT}],
        "env": variables,
        "resources": {"requests": _REQUESTS},
        # Knative holds all requests until a pod has its model, or knows that the model is revoked.
        # It doesn't fill in this probe's port.
        "startupProbe": {
            "httpGet": {"path": "/readyz?recalled=ok", "port": _PORT},
            "periodSeconds": 1,
            "failureThreshold": _STARTUP_SECONDS,
        },
        "readinessProbe": {"httpGet": {"path": "/healthz"}},  # after a revocation, callers get the reason at once
        "volumeMounts": [
            {"name": "trust", "mountPath": _TRUST, "readOnly": True},
            {"name": "state", "mountPath": _STATE},
        ],
        "securityContext": {
            "runAsNonRoot": True,
            "readOnlyRootFilesystem": True,
            "allowPrivilegeEscalation": False,
            "capabilities": {"drop": ["ALL"]},
            "seccompProfile": {"type": "RuntimeDefault"},
        },
    }
    # With a cluster's initial scale of 0, a revision would be ready without ever starting a pod.
    scale = {"autoscaling.knative.dev/min-scale": "0", "autoscaling.knative.dev/initial-scale": "1"}
    template: dict[str, Any] = {
        "metadata": {"annotations": scale},
        "spec": {
            "automountServiceAccountToken": False,
            "containerConcurrency": _CONCURRENCY,
            "containers": [container],
            "volumes": [{"name": "trust", "configMap": {"name": name}}, {"name": "state", "emptyDir": {}}],
        },
    }
    if node_selector:
        template["spec"]["nodeSelector"] = dict(node_selector)
    if tolerations:
        template["spec"]["tolerations"] = [_toleration(taint) for taint in tolerations]
    internal = {"networking.knative.dev/visibility": "cluster-local"}
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": files},
        {
            "apiVersion": "serving.knative.dev/v1",
            "kind": "Service",
            "metadata": {"name": name, "labels": internal},
            "spec": {"template": template},
        },
    ]


def _toleration(taint: str) -> dict[str, str]:
    """Parse KEY[=VALUE][:EFFECT] into a Kubernetes toleration. A missing value or effect matches any."""
    parsed = _TAINT.fullmatch(taint)
    if parsed is None:
        raise Invalid(f"the toleration {taint!r} is not KEY[=VALUE][:EFFECT], such as pool=models:NoSchedule")
    fields = {name: text for name, text in parsed.groupdict().items() if text is not None}
    return fields | {"operator": "Equal" if "value" in fields else "Exists"}


def _authorities_of_environment() -> str:
    """The certificates in the file SSL_CERT_FILE, without any keys in it. Raises Misconfigured."""
    path = os.environ.get("SSL_CERT_FILE")
    if not path:
        return ""
    try:
        text = Path(path).read_text("ascii", errors="replace")
    except OSError as error:
        raise Misconfigured(f"SSL_CERT_FILE is {path}, which can't be read: {error.strerror}") from error
    return "".join(f"{certificate}\n" for certificate in _CERTIFICATE.findall(text))


def _name(ref: str) -> str:
    """A DNS label, such as `late-production`."""
    parsed = Reference.parse(ref)
    words = [str(word) for word in (parsed.name or parsed.id, parsed.alias or parsed.version) if word]
    label = re.sub(r"[^a-z0-9]+", "-", "-".join(words))
    if not label[0].isalpha():
        label = f"model-{label}"
    return label[:_LONGEST_NAME].rstrip("-")
