"""Job documents are untrusted: their names, paths and URLs cannot lead outside the job's folder."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import httpx
import pytest

from harness.paths import CACHE
from harness.servers.job_platform import Platform
from polyshare.errors import Invalid
from polyshare.runner.jobs.remote import JobUrl
from polyshare.runner.jobs.steps import Workspace, perform
from polyshare.runner.sandbox import environment

PIN = f"sha256:{'0' * 64}"


def channel(name: str, path: str) -> dict[str, Any]:
    return {"channels": {name: [{"path": path, "size": 1, "digest": PIN}]}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("document", "reason"),
    [
        (channel("train", "../../../../escaped"), "'..' part"),
        (channel("train", "/tmp/escaped"), "paths must be relative"),
        (channel("../../../escaped", "x"), "channel '../../../escaped'"),
        ({"program": "../../../escaped.py"}, "'..' part"),
        ({"environment": f"uv:../../escaped@{PIN}"}, "not pinned"),
    ],
)
def test_hostile_document_fails_its_job_and_writes_nothing_outside(
    document: dict[str, Any], reason: str, platform: Platform, client: httpx.Client, tmp_path: Path
) -> None:
    work = tmp_path / "runner" / "work"
    work.mkdir(parents=True)
    (tmp_path / "escaped.py").write_text("pass")
    job = platform.add(
        "train",
        {"train": {"d": b"1"}, "code": {"train.py": b"pass"}},
        environment=environment.resolve_environment("uv:sklearn"),
    )
    platform.jobs[job.id] |= document
    perform(job, client, Workspace(work, CACHE))
    completion = platform.completions[job.id]
    assert completion["outcome"] == "failed"
    assert reason in completion["reason"]
    assert sorted(path.name for path in tmp_path.iterdir()) == ["escaped.py", "runner"]
    assert [path.name for path in work.parent.iterdir()] == ["work"]


@pytest.mark.parametrize("url", ["file:///etc/passwd", "gopher://x", "/etc/passwd", ""])
def test_only_http_urls_are_opened(url: str) -> None:
    with pytest.raises(Invalid, match="not an http or https URL"):
        JobUrl.from_json({"url": url})
