"""Finding the model in a repository, and refusing one that is too large."""

import pytest

from polyshare.core.api import JobDocument
from polyshare.errors import Invalid
from polyshare.runner.jobs.sizing import Capacity, check_translation
from polyshare.runner.sandbox.limits import Limits
from polyshare.runner.translation import model_search

GIB = 1024**3
WEIGHTS, ONNX = (2).to_bytes(8, "little") + b"{}", b"\x08\x08\x3a\x00"
BERT = {"config.json": b'{"architectures": ["BertModel"]}', "model.safetensors": WEIGHTS}
MODULES = {"modules.json": b'[{"type": "sentence_transformers.models.Dense"}]', "2_Dense/model.safetensors": WEIGHTS}
EXPORTS = {"onnx/model.onnx": ONNX, "onnx/model_O2.onnx": ONNX}


def below(folder, files):
    return {f"{folder}/{name}": data for name, data in files.items()}


def find(folder, files, file):
    for name, data in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(data)
    native = model_search.find_model(folder, file)
    return f"{native.translator.name} {native.file}"


@pytest.mark.parametrize(
    ("files", "file", "found"),
    [
        (BERT, None, "transformers ."),
        (BERT | below("checkpoint-500", BERT), None, "transformers ."),
        (BERT | below("checkpoint-500", BERT), "checkpoint-500/", "transformers checkpoint-500"),
        (below("out", BERT | MODULES), None, "sentence-transformers out"),
        (MODULES | below("0_Transformer", BERT), None, "sentence-transformers ."),
        (BERT | {"config.json": b'{"architecture": "resnet18", "pretrained_cfg": {}}'}, None, "timm ."),
        (BERT | {"config.json": b'{"hidden": 32}'}, None, "torch model.safetensors"),
        (BERT | {"signature.json": b'{"class": "Net"}'}, None, "torch model.safetensors"),
        (BERT | {"signature.json": b'{"framework": "pytorch"}'}, None, "transformers ."),
        (BERT | EXPORTS, None, "onnx onnx/model.onnx"),
        (BERT | EXPORTS, "./onnx/model_O2.onnx", "onnx onnx/model_O2.onnx"),
        (BERT | EXPORTS, ".", "transformers ."),
        (BERT | EXPORTS, "model.safetensors", "transformers ."),
    ],
)
def test_the_model_of_a_repository(files, file, found, tmp_path):
    assert find(tmp_path, files, file) == found


@pytest.mark.parametrize("file", ["model.onnx", "config.json", "../other"])
def test_a_wrong_choice_lists_the_models(file, tmp_path):
    with pytest.raises(Invalid, match=r"its models: \. \(the whole folder\), onnx/model.onnx, onnx/model_O2.onnx"):
        find(tmp_path, BERT | EXPORTS, file)


def check(file, memory=64, disk=500, limit=32):
    files = [{"path": f"model-0000{n}-of-00004.safetensors", "size": 4 * GIB} for n in range(1, 5)]
    files += [{"path": "small.onnx", "size": 1}, {"path": "small.onnx_data", "size": GIB}]
    document = JobDocument(job="j", attempt=1, action="translate", asset="a", organisation="o", deadline=0)
    document.channels, document.translate = {"model": files}, {"file": file}
    check_translation(document, Capacity(memory * GIB, disk * GIB), Limits(limit * GIB, disk_bytes=disk * GIB))


@pytest.mark.parametrize(
    ("machine", "message"),
    [
        ({"memory": 16}, "32.00 GiB of memory; .* 16.00"),
        ({"disk": 40}, "GiB of disk"),
        ({"limit": 8}, "higher --memory"),
    ],
)
def test_a_model_that_is_too_large_is_refused_by_its_list_of_files(machine, message):
    check(None)
    check("small.onnx", **machine)
    with pytest.raises(Invalid, match=f"the model has 16.00 GiB.*{message}"):
        check(None, **machine)
