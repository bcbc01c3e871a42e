"""The registry chooses a translator from the stored files."""

from __future__ import annotations

import io
import pickle
import zipfile
from typing import Any

import pytest

from harness.worlds.world import CAROL, World
from polyshare.errors import Invalid, NotFound
from polyshare.registry.catalogue.tables import assets
from polyshare.runner.translation import excerpts, model_search

ONNX, LIGHTGBM = b"\x08\x08\x3a\x00", b"tree\nversion=v4"
LATE_BOOSTER = pickle.dumps(["sklearn.pipeline", "word " * 100_000, "xgboost.sklearn"])


def translator(world: World, model: str, **more: Any) -> str:
    made = world.post("translate", "/", {"model": model, **more})
    return str(world.row(assets, made.id).request["environment"].partition("@")[0].removeprefix("uv:translator-"))


@pytest.mark.parametrize(
    ("data", "expected"),
    [(ONNX, "onnx"), (LATE_BOOSTER, "boosting"), (pickle.dumps(["sklearn.svm", "xgboost"]), "sklearn")],
    ids=["onnx", "a booster after a vocabulary", "a word of a vocabulary"],
)
def test_a_model_without_a_framework_gets_its_translator(world: World, data: bytes, expected: str) -> None:
    assert translator(world, world.imported({"model": data, "empty": b""}).id) == expected


def test_a_folder_of_transformers_is_one_model(world: World) -> None:
    files = {"config.json": b'{"architectures": []}', "model.safetensors": b"1", "pytorch_model.bin": b"2"}
    assert translator(world, world.imported(files).id) == "torch"


def test_the_chosen_file_decides(world: World) -> None:
    model = world.imported({"onnx/model.onnx": ONNX, "a.txt": LIGHTGBM, "b": b"b"}, metadata={"framework": "onnx"}).id
    assert translator(world, model, file="./a.txt") == "boosting"
    for file in ("b", "missing", "../a.txt", "x" * 300):
        with pytest.raises(Invalid, match=r"its models: a\.txt, onnx/model\.onnx"):
            translator(world, model, file=file)
    with pytest.raises(Invalid):
        translator(world, model, file="a\0")
    with pytest.raises(NotFound):
        world.post("translate", "/", {"model": model, "file": "b"}, CAROL)


def test_packages_must_be_readable_and_make_another_translation(world: World) -> None:
    body = {"model": world.imported(metadata={"framework": "sklearn"}).id}
    own, foreign = world.dataset().id, world.dataset(caller=CAROL).id
    plain, first, again = (world.post("translate", "/", {**body, "packages": one}).id for one in (None, own, own))
    assert plain != first == again
    with pytest.raises(NotFound):
        world.post("translate", "/", {**body, "packages": foreign})


def test_excerpts_of_many_large_files_are_small() -> None:
    stream = io.BytesIO()
    with zipfile.ZipFile(stream, "w") as archive:
        archive.writestr("model/data.pkl", bytes(2 * excerpts.MAX_BYTES))
    data = stream.getvalue()
    sizes = {f"{number}.pt": len(data) for number in range(1000)}
    with excerpts.excerpt_folder(sizes, lambda _, start, length: data[start : start + length], "999.pt") as folder:
        assert model_search.find_model(folder, "999.pt").framework == "pytorch"
        assert sum(path.stat().st_blocks * 512 for path in folder.iterdir()) < 1.2 * excerpts.MAX_BYTES
