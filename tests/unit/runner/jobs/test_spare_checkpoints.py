from pathlib import PurePath

import pytest

from polyshare.runner.jobs.launcher.selection.checkpoints import spare


# The chosen file comes first, and a minus marks a spare file. A number after a colon is the file's observed network.
@pytest.mark.parametrize(
    "files",
    [
        "c/epoch10.pt:0 -c/epoch9.pt:0 -c/epoch1.pt scaler.pkl",
        "epoch10.pt epoch9.pt epoch1.pt",
        "model_step24.pkl model_step23.pkl model_step1.pkl",
        "north.pt:0 south.pt:0",
        "model_step3.pt:0 model_step2.pt model_step1.pt",
        "model_h2.pt:0 model_h1.pt:0",
        "best.pt:0 -last.pt:0 -epoch2.pt:0 epoch1.pt",
        "model.pt:0 -w.02-0.31.pt:0 -w.01-0.45.pt:0",
        "net_3.pt:0 -net_2.pt:0 -net_1.pt",
        "best.pt:0 final.pt:0 scripted.pt:0",
        "model.onnx:0 epoch2.pt:0 -epoch1.pt:0",
        "model_2.pt model_1.pt",
        "model_2.pt:0 model_1.pt:1",
        "step2.pt:0 step1.pt:1",
        "fold2.pt:0 fold1.pt:0",
        "epoch2_fold2.pt:0 -epoch1_fold2.pt:0 epoch2_fold1.pt:0 -epoch1_fold1.pt:0",
        "resnet50_epoch1.pt:0 resnet18_epoch2.pt:1 -resnet18_epoch1.pt:1",
        "g_epoch2.pt:0 d_epoch2.pt:1 -g_epoch1.pt:0 -d_epoch1.pt:1",
        "checkpoint-20/model.bin:0 checkpoint-20/config.json -checkpoint-9/model.bin:0 -checkpoint-9/config.json",
        "ckpt-2.index:0 ckpt-2.data-00000-of-00001 -ckpt-1.index:0 -ckpt-1.data-00000-of-00001",
        "checkpoint-00002-of-00002.safetensors:0 checkpoint-00001-of-00002.safetensors:0",
    ],
)
def test_only_proven_checkpoints_leave_the_model(files):
    paths, origins, expected = [], {}, []
    for word in files.split():
        name, _, origin = word.partition(":")
        path = PurePath(name.lstrip("-"))
        paths.append(path)
        origins |= {path: frozenset([int(origin)])} if origin else {}
        expected += [path] if word.startswith("-") else []
    assert spare(paths, origins) == expected
