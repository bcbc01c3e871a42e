"""Loads a folder of transformers, sentence-transformers or timm. No code of the folder runs."""

from __future__ import annotations

import inspect
import json
import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import torch

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import processing
from polyshare.toolkit.programs.translators.torch import adapter

# transformers reads these when it is imported.
os.environ.update(HF_HUB_OFFLINE="1", TRANSFORMERS_VERBOSITY="error", TOKENIZERS_PARALLELISM="false")

Tensors = dict[str, torch.Tensor]
_OWN_CODE = "polyshare runs no remote code: export the model yourself, and import the .pt2 or .onnx file"


@dataclass(frozen=True)
class LoadedPretrained:
    """A model in float32. `call` takes and returns tensors by name."""

    library: str
    kind: str
    module: torch.nn.Module
    call: Callable[[Any, Tensors], Any]  # gets the module
    accepts: list[str]  # names of inputs
    config: dict[str, Any]
    classes: list[str] = field(default_factory=list)
    about: dict[str, Any] = field(default_factory=dict)  # replaces fields of the description (processing.py)
    missing: list[str] = field(default_factory=list)  # weights that the files lack; they are NaN


def load(folder: Path, stated: dict[str, Any]) -> LoadedPretrained:
    """Load the model with the library that saved it. Raises Unsupported."""
    # Weights that a library draws at random must differ between translate.py and predict.py, so that the comparison of
    # their answers reveals them.
    torch.seed()
    config = processing.read(folder / "config.json")
    kind = processing.read(folder / "config_sentence_transformers.json").get("model_type", "SentenceTransformer")
    if (folder / adapter.CONFIG).is_file():
        return _of_transformer(*adapter.merged(folder, stated))
    if config.get("quantization_config"):
        raise Unsupported("the weights are quantised: import the original model, and translate it with --dtype int8")
    if "architecture" in config:
        return _timm(folder, config)
    if any(name.startswith("AutoModel") for name in config.get("auto_map", ())):
        _class(config)
    if (folder / "modules.json").is_file() and kind != "CrossEncoder":
        return _sentence_transformer(folder, kind)
    return _transformer(folder, config)


def _class(config: dict[str, Any]) -> Any:
    import transformers

    name = (config.get("architectures") or ["AutoModel"])[0]
    found = getattr(transformers, name.removeprefix("FSDP"), None)
    if found is None and name.endswith("WithLMHeadModel"):  # in early versions of transformers
        found = getattr(transformers, name.replace("WithLMHeadModel", "ForConditionalGeneration"), None)
    if found is None or config.get("model_type") not in transformers.CONFIG_MAPPING:
        version, kind = transformers.__version__, config.get("model_type")
        raise Unsupported(f"transformers {version} has no model {name} of type {kind}. {_OWN_CODE}")
    return found


def _transformer(folder: Path, config: dict[str, Any]) -> LoadedPretrained:
    options = {"dtype": torch.float32, "trust_remote_code": False, "output_loading_info": True}
    model, found = _class(config).from_pretrained(folder, **options)
    missing = [name for name, _ in model.named_parameters() if name in found["missing_keys"]]
    for name in missing:
        model.get_parameter(name).data.fill_(torch.nan)
    return _of_transformer(model, missing)


def _of_transformer(model: Any, missing: list[str]) -> LoadedPretrained:
    kind, parameters = type(model).__name__, inspect.signature(model.forward).parameters
    config = model.config.to_dict() | {"architectures": [kind]}
    unused = {"position_ids"}
    if not model.config.is_encoder_decoder or processing.start(config, [])["task"] not in ("next-token", "features"):
        unused.add("decoder_input_ids")
    flags = {"return_dict": True}
    if "use_cache" in parameters:
        flags["use_cache"] = False
    names = [name for name in processing.INPUTS if name in parameters and name not in unused]

    def call(module: Any, inputs: Tensors) -> Any:
        return module(**inputs, **flags)

    return LoadedPretrained(
        "transformers", kind, model.eval(), call, names, config, processing.labels(config), {}, missing
    )


def _sentence_transformer(folder: Path, kind: str) -> LoadedPretrained:
    import sentence_transformers

    for one in json.loads((folder / "modules.json").read_bytes()):
        if not one["type"].startswith("sentence_transformers."):
            raise Unsupported(f"modules.json names the module {one['type']}. {_OWN_CODE}")
    options = {"device": "cpu", "trust_remote_code": False, "model_kwargs": {"dtype": torch.float32}}
    model = getattr(sentence_transformers, kind)(str(folder), **options).eval()
    inner = getattr(model[0], "auto_model", None)
    prefix = model.prompts.get(model.default_prompt_name) or ""
    if inner is None or (prefix and not all(getattr(one, "include_prompt", True) for one in model)):
        cause = f"starts with {type(model[0]).__name__}" if inner is None else "leaves its prompt out of the pooling"
        raise Unsupported(f"a model of sentence-transformers that {cause} is not supported")
    inner.config.use_cache = False
    about = {"task": "embedding", "max_length": model.max_seq_length, "prefix": prefix}
    about["lower"] = bool(getattr(model[0], "do_lower_case", False))
    parameters = inspect.signature(inner.forward).parameters
    names = [name for name in ("input_ids", "attention_mask", "token_type_ids") if name in parameters]

    def call(module: Any, inputs: Tensors) -> Tensors:
        return {"sentence_embedding": module(dict(inputs))["sentence_embedding"][:, : model.truncate_dim]}

    steps = ", ".join(type(one).__name__ for one in (inner, *list(model)[1:]))
    return LoadedPretrained("sentence-transformers", steps, model, call, names, inner.config.to_dict(), about=about)


def _timm(folder: Path, config: dict[str, Any]) -> LoadedPretrained:
    import timm
    from timm import data

    model = timm.create_model(f"local-dir:{folder}", pretrained=True, exportable=True).float().eval()
    names, numbers = config.get("label_names") or config.get("id2label"), range(model.num_classes)
    if isinstance(names, dict):
        names = [names.get(str(at), at) for at in numbers]
    if not names and (subset := data.infer_imagenet_subset(model)):
        names = list(map(data.ImageNetInfo(subset).index_to_description, numbers))
    if not names or len(names) != len(numbers):
        names = numbers
    classes = [str(name) for name in names]
    task = {0: "features", 1: "score"}.get(len(classes), "classification")

    def call(module: Any, inputs: Tensors) -> Tensors:
        return {"logits" if classes else "features": module(inputs["pixel_values"])}

    about = {"task": task, "timm": data.resolve_model_data_config(model)}
    return LoadedPretrained("timm", config["architecture"], model, call, ["pixel_values"], {}, classes, about)
