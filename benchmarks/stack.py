"""An embedded stack in a temporary folder, with helpers for the benchmarks."""

from __future__ import annotations

import json
import os
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx

from benchmarks.measure import cost
from harness.paths import ROOT
from harness.worlds.http_world import ISSUER
from polyshare.client import Client, Profile
from polyshare.stack.embedded.up import stop_stack, up_detached
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json


@dataclass(frozen=True, slots=True)
class Stack:
    """A running stack."""

    layout: Layout
    profile: Profile

    def client(self) -> Client:
        return Client(self.profile)

    def url(self, function: str) -> str:
        return self.profile.url.replace("{function}", function)

    def web(self) -> httpx.Client:
        """A client for plain HTTP and the web page."""
        headers = {"authorization": f"Bearer {self.profile.token}", "accept": "text/html"}
        return httpx.Client(headers=headers, timeout=600, follow_redirects=True)

    def command(self, *arguments: str | Path) -> None:
        """Run `polyshare` with these arguments."""
        cost([Path(sys.executable).with_name("polyshare"), *arguments])

    def s3(self) -> dict[str, str]:
        """The arguments of boto3.client("s3", …) for the same object store."""
        settings = read_json(self.layout.settings)
        keyring = Keyring(self.layout)
        return {
            "endpoint_url": settings["s3_endpoint"],
            "region_name": settings["s3_region"],
            "aws_access_key_id": keyring.read("s3_access_key"),
            "aws_secret_access_key": keyring.read("s3_secret_key"),
        }

    def bucket(self, name: str) -> str:
        """A bucket besides the registry's own, created if necessary."""
        client = s3_client(self.s3())
        if name not in {bucket["Name"] for bucket in client.list_buckets()["Buckets"]}:
            client.create_bucket(Bucket=name)
        return name


def s3_client(keys: dict[str, str]) -> Any:
    import boto3

    return boto3.client("s3", **keys)  # type: ignore[call-overload]


@contextmanager
def stack(environments: Path | None = None) -> Iterator[Stack]:
    """Run a stack during the block; the user's profile stays unchanged."""
    folder = Path(tempfile.mkdtemp(prefix="polyshare-bench-"))
    before = {name: os.environ.get(name) for name in ("POLYSHARE_CONFIG", "POLYSHARE_ENVIRONMENTS")}
    os.environ["POLYSHARE_CONFIG"] = str(folder / "profile.json")
    if environments is not None:
        os.environ["POLYSHARE_ENVIRONMENTS"] = str(environments)
    layout = Layout(folder / "data")
    try:
        up_detached(layout, None)
        yield Stack(layout, Profile.read(os.environ))
    finally:
        stop_stack(layout)
        for name, value in before.items():
            os.environ.pop(name, None)
            if value is not None:
                os.environ[name] = value
        shutil.rmtree(folder, ignore_errors=True)


def train_digits(client):
    """The ids of a new dataset, of a model that was trained on it, and of the model's translation."""
    dataset = client.add_dataset(ROOT / "examples/digits", name="digits", metadata={"licence": "MIT"})
    model = client.add_model(dataset=dataset.id, image="uv:sklearn", name="reader", translate=False)
    *_, trained = client.follow(model.id)
    assert trained.state == "trained", trained.reason
    *_, translated = client.follow(client.translate(model.id).id)
    assert translated.state == "translated", translated.reason
    return [dataset.id, model.id, translated.id]


def function_environ(folder, trust_root):
    """The settings of a function without a store, except its database. It accepts the tokens of `HttpWorld(folder)`."""
    settings = {
        **dict.fromkeys(("s3_endpoint", "s3_access_key_file", "s3_secret_key_file", "functions_url"), "unused"),
        "event_token_file": str(folder / "event.token"),
        "jwt_issuer": ISSUER,
        "jwks_file": str(folder / "jwks.json"),
        "trust_root": json.dumps(trust_root),
        "request_limit": str(10**9),  # each request is counted, and none is refused
    }
    return {f"POLYSHARE_{name.upper()}": value for name, value in settings.items()}
