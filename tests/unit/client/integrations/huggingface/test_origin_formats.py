"""The files of a repository of the Hugging Face Hub that are downloaded, and its name."""

from __future__ import annotations

import pytest

from polyshare.client.integrations import huggingface as hub
from polyshare.core.disk.progress import Silent


@pytest.mark.parametrize(
    ("kept", "left_out"),
    [
        (
            "model.safetensors 2_Dense/pytorch_model.bin config.json spiece.model onnx/config.json sparse_linear.pt",
            "pytorch_model.bin tf_model.h5 flax_model.msgpack rust_model.ot onnx/model_O1.onnx onnx/model.onnx_data "
            "openvino/openvino_model.bin openvino/openvino_model.xml 64.tflite coreml/a.mlpackage/Data/weight.bin",
        ),
        (
            "model-00001-of-00002.safetensors model-00002-of-00002.safetensors model.safetensors.index.json",
            "pytorch_model-00001-of-00003.bin pytorch_model.bin.index.json original/consolidated.00.pth",
        ),
        ("pytorch_model.bin adapter_model.safetensors model.safetensors.index.json", "tf_model.h5"),
        ("onnx/model.onnx onnx/model_quantized.onnx voices/af.bin training_args.bin", ""),
        ("unet/diffusion_pytorch_model.safetensors other/model.onnx", "unet/diffusion_flax_model.msgpack"),
        ("v1.4.safetensors v1.5.ckpt consolidated.safetensors", "v1.4.ckpt"),
    ],
)
def test_one_format_of_the_weights_is_kept(kept: str, left_out: str) -> None:
    assert hub.other_formats(f"{kept} {left_out}".split()) == sorted(left_out.split())


@pytest.mark.parametrize(
    ("url", "name"),
    [
        ("hf://Xenova/all-MiniLM-L6-v2@refs/pr/1/onnx", "all-minilm-l6-v2"),
        ("hf://datasets/a/_B_/", "b"),
        (f"hf://a/{'b' * 63}-c", "b" * 63),
    ],
)
def test_the_default_name_is_valid(url: str, name: str) -> None:
    assert hub.default_name(url, lambda _: [], Silent()) == name
