"""Adds a release of Knative, Argo Workflows or Traefik to a file of Terraform variables, with the hashes of its files.

    pin_release.py releases.tfvars.json knative 1.24.2 --eventing 1.24.1 --kubernetes 1.35
    pin_release.py releases.tfvars.json argo 4.1.8
    pin_release.py releases.tfvars.json traefik 3.8.4

It hashes the same files as modules/controllers/releases.json lists for the newest release that polyshare knows. Argo's
CRDs are those that its release lists.
"""

from __future__ import annotations

import argparse
import hashlib
import json
import re
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

import httpx
import yaml

_OWN = Path(__file__).with_name("modules") / "controllers/releases.json"
_VARIABLE = "controller_releases"
_ARGO_CRDS = "base/crds/minimal"
_TIMEOUT = 60  # seconds


def add_knative(releases: dict[str, Any], own: dict[str, Any], options: argparse.Namespace) -> None:
    """Knative's operator has the files of Serving and Eventing."""
    series = options.version.rpartition(".")[0]
    known = own["knative"] | releases.get("knative", {})
    major, minor = series.split(".")
    previous = f"{major}.{int(minor) - 1}"
    if series not in known and previous not in known:
        sys.exit(f"Knative can't skip a minor version: add {previous} first")
    kubernetes = options.kubernetes or known.get(series, {}).get("kubernetes")
    if not kubernetes:
        sys.exit(f"add --kubernetes with the oldest version that the release notes of Knative {series} allow")
    operator = options.operator or f"knative-v{options.version}"
    versions = {"serving": options.version, "eventing": options.eventing or options.version}
    newest = list(own["knative"].values())[-1]
    parts = []
    for (part, version), example in zip(versions.items(), newest["releases"], strict=True):
        folder = f"knative/operator/{operator}/cmd/operator/kodata/knative-{part}/{version}"
        parts.append(_release(options.manifests, folder, version, example["files"]))
    releases.setdefault("knative", {})[series] = {"kubernetes": kubernetes, "releases": parts}


def add_argo(releases: dict[str, Any], own: dict[str, Any], options: argparse.Namespace) -> None:
    folder = f"argoproj/argo-workflows/v{options.version}/manifests"
    listed = _download(f"{options.manifests}/{folder}/{_ARGO_CRDS}/kustomization.yaml")
    crds = [f"{_ARGO_CRDS}/{name}" for name in sorted(yaml.safe_load(listed)["resources"])]
    others = [path for path in own["argo"]["files"] if not path.startswith(_ARGO_CRDS)]
    releases["argo"] = _release(options.manifests, folder, options.version, [*crds, *others])


def add_traefik(releases: dict[str, Any], _own: dict[str, Any], options: argparse.Namespace) -> None:
    """Its manifests are polyshare's own, so nothing is downloaded."""
    releases["traefik"] = {"version": f"v{options.version}"}


def _release(manifests: str, folder: str, version: str, paths: Iterable[str]) -> dict[str, Any]:
    files = {path: hashlib.sha256(_download(f"{manifests}/{folder}/{path}")).hexdigest() for path in paths}
    return {"version": f"v{version}", "folder": folder, "files": files}


def _download(url: str) -> bytes:
    try:
        answer = httpx.get(url, timeout=_TIMEOUT, follow_redirects=True)
    except httpx.TransportError as error:
        sys.exit(f"can't download {url}: {error}")
    if not answer.is_success:
        sys.exit(f"{url} answers {answer.status_code}: check that this version exists, and has that file")
    if not re.search(r"^kind:", answer.text, re.MULTILINE):
        sys.exit(f"{url} is not a manifest of Kubernetes")
    return answer.content


def _version(text: str) -> str:
    if not re.fullmatch(r"v?\d+\.\d+\.\d+", text):
        raise argparse.ArgumentTypeError("write three numbers, such as 1.24.0")
    return text.removeprefix("v")


def _read(file: Path) -> dict[str, Any]:
    try:
        return dict(json.loads(file.read_bytes()))
    except FileNotFoundError:
        return {}
    except (OSError, ValueError, TypeError) as error:
        sys.exit(f"can't read {file} as JSON variables: {error}")


def main() -> None:
    actions = {"knative": add_knative, "argo": add_argo, "traefik": add_traefik}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("file", type=Path, help="a .tfvars.json file, which keeps its other contents")
    parser.add_argument("part", choices=actions)
    parser.add_argument("version", type=_version)
    parser.add_argument("--manifests", default="https://raw.githubusercontent.com", help="GitHub, or your mirror")
    knative = parser.add_argument_group("for Knative")
    knative.add_argument("--kubernetes", help="the oldest Kubernetes that a new minor version runs on, such as 1.35")
    knative.add_argument("--eventing", type=_version, help="the version of Eventing, if it differs from Serving's")
    knative.add_argument("--operator", help="a tag or commit of knative/operator [knative-vVERSION]")
    options = parser.parse_args()

    variables = _read(options.file)
    actions[options.part](variables.setdefault(_VARIABLE, {}), _read(_OWN), options)
    options.file.write_text(json.dumps(variables, indent=2) + "\n")
    print(f"Added {options.part} {options.version}. Apply Terraform with -var-file={options.file.resolve()}")


if __name__ == "__main__":
    main()
