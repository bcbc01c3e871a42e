"""Ports that are built from the settings."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from polyshare.errors import Misconfigured
from polyshare.registry.bootstrap import build
from polyshare.registry.ports import Bucket
from polyshare.registry.settings import Settings


def test_jobs_get_urls_of_the_store_as_they_reach_it(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("key")
    key = str(tmp_path / "key")
    inside, outside = "http://store.polyshare.svc:8333", "https://store.example.org"
    keys = {"s3_access_key_file": key, "s3_secret_key_file": key}
    settings = Settings("sqlite://", inside, "http://{function}", "", "https://issuer", "", **keys)
    for public in (outside, ""):
        ports = build(replace(settings, s3_public_endpoint=public))
        for asking, url in ((ports, public or inside), (ports.for_jobs, inside)):
            assert asking.store().sign_get(Bucket.BLOBS, "a", seconds=60).url.startswith(f"{url}/")
        ports.close()


def test_settings_are_typed_and_a_wrong_one_is_named():
    names = "DATABASE", "S3_ENDPOINT", "FUNCTIONS_URL", "EVENT_TOKEN_FILE", "JWT_ISSUER", "JWKS_FILE", "SWEEP_SECONDS"
    environ = {f"POLYSHARE_{name}": "12" for name in names}
    found = Settings.read(environ | {"POLYSHARE_URL_SECONDS": " 60\n", "POLYSHARE_JOB_LIMITS": '{"cpus": 2}'})
    assert (found.database, found.sweep_seconds, found.url_seconds, found.job_limits) == ("12", 12, 60, {"cpus": 2})
    for name, wrong in (("POLYSHARE_URL_SECONDS", "5m"), ("POLYSHARE_JOB_LIMITS", "[2]")):
        with pytest.raises(Misconfigured, match=name):
            Settings.read(environ | {name: wrong})
