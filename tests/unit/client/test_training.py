"""Training code with many files is sent in packs, and unpacked to a registry that refuses them."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from polyshare.client import Client
from polyshare.disk.packs import FEWEST
from polyshare.errors import Invalid


@pytest.mark.parametrize(("files", "unpacked"), [(FEWEST, [False, True]), (1, [True])])
def test_refused_packs_are_sent_unpacked_whatever_the_wording(
    files: int, unpacked: list[bool], registry: Any, client: Client, tmp_path: Path
) -> None:
    source = tmp_path / "source"
    source.mkdir()
    for name in ("train.py", *(f"module{number}.py" for number in range(files))):
        (source / name).write_text("pass")
    requests: list[bool] = []
    dataset = registry.add_document({"a.csv": b"1"})

    def refuse(method: str, path: str, body: dict[str, Any], key: str | None) -> tuple[int, dict[str, Any]]:
        if method == "GET":
            return 200, dataset
        requests.append(any(file["path"] == "train.py" for file in body["source"]))
        return Invalid.status, {"type": Invalid.slug, "detail": "unknown image" if requests[-1] else "no packs"}

    registry.act = refuse
    with pytest.raises(Invalid, match="unknown image"):
        client.add_model(dataset=dataset["id"], image="uv:none", source=source)
    assert requests == unpacked


def test_notebook_is_refused_before_any_request(registry: Any, client: Client, tmp_path: Path) -> None:
    (tmp_path / "fit.ipynb").write_text("{}")
    requests: list[object] = []
    registry.act = lambda *request: requests.append(request)
    with pytest.raises(Invalid, match=r"jupytext --to py fit\.ipynb"):
        client.add_model(dataset="acme/digits", image="uv:sklearn", source=tmp_path / "fit.ipynb")
    assert not requests
