"""Describes a model that follows the conventions of transformers: its task, its labels and its lengths.

The result is `Processing` of shared/polyshare/runner/translation/certificate.py.
"""

from __future__ import annotations

import itertools
import json
import math
import re
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import numpy as np

from polyshare.toolkit.programs.signature import ConvertedModel
from polyshare.toolkit.programs.translators.common.harness import Unsupported

KINDS = {"input_ids": "text", "pixel_values": "image", "input_values": "sound", "input_features": "sound"}
INPUTS = (*KINDS, "attention_mask", "token_type_ids", "position_ids", "pixel_mask", "decoder_input_ids")
MAX_LOGITS, MAX_ATTENTION = 2**27, 2**28  # numbers for the longest tested row: 0.5 and 1 GiB
# A model without a configuration is described only from this size on. Smaller ones are compared with their translations
# on thousands of generated rows, like any other network.
MIN_PARAMETERS = 10_000_000
FORWARD_ONLY = (
    "The ONNX file is the model's forward pass. It has no cache of keys and values, and no loop that generates text."
)
_TASKS = {  # by the end of the class's name
    "ForTokenClassification": "token-classification",
    "For(Sequence|Image|Audio)Classification(WithTeacher)?": "classification",
    "ForQuestionAnswering(Simple)?": "question-answering",
    "ForMaskedLM": "fill-mask",
    "ForCTC": "transcription",
    "ForCausalLM|LMHeadModel|ForConditionalGeneration|EncoderDecoderModel|MTModel": "next-token",
}
_POSITIONS = ("max_target_positions", "max_position_embeddings", "n_positions")
_USUAL_LENGTHS = (16, 32, 64, 77, 128, 256, 384, 512, 1024)
Call = Callable[[dict[str, np.ndarray]], object]


def read(path: Path) -> dict[str, Any]:
    """A configuration; empty if there is no such file."""
    try:
        return dict(json.loads(path.read_bytes())) if path.is_file() else {}
    except (ValueError, TypeError) as error:
        raise Unsupported(f"{path.name} is not a JSON object: {error}") from error


def has_preprocessor(folder: Path) -> bool:
    return any(folder.glob("*processor_config.json"))


def start(config: dict[str, Any], names: list[str]) -> dict[str, Any]:
    """The part of the description that the configuration and the names of the inputs show."""
    text = _of_text(config)
    kind = (config.get("architectures") or [""])[0]
    task = next((task for end, task in _TASKS.items() if re.search(f"({end})$", kind)), "features")
    if task == "classification":
        problem = config.get("problem_type") or ""
        if len(labels(config)) == 1:
            problem = "regression"
        task = {"regression": "score", "multi_label_classification": "multi-label"}.get(problem, task)
    takes = sorted({KINDS[name] for name in names if name in KINDS})
    about = {"task": task, "takes": takes, "vocabulary": text.get("vocab_size", 0)}
    about |= {"max_length": 512, "tested_length": 512}
    for name, key in (("pad", "pad_token_id"), ("end", "eos_token_id")):
        if isinstance(text.get(key), int) and 0 <= text[key] < about["vocabulary"]:
            about[name] = text[key]
    if "decoder_input_ids" in names:
        about["decoder_start"] = text.get("decoder_start_token_id", text.get("bos_token_id", 0))
    return about


def labels(config: dict[str, Any]) -> list[str]:
    named = {int(key): str(value) for key, value in (config.get("id2label") or {}).items()}
    return [named.get(at, f"LABEL_{at}") for at in range(len(named) or 2)]


def lengths(folder: Path, config: dict[str, Any], about: dict[str, Any], accepts: Callable[[int], bool]) -> None:
    """Add the model's number of positions, and the length to test."""
    text = _of_text(config)
    cut = read(folder / "tokenizer_config.json").get("model_max_length") or math.inf
    of_tokenizer = int(cut) if cut < 1e8 else 0  # a larger number means that there is no limit
    stated = next((text[key] for key in _POSITIONS if text.get(key, 0) > 0), of_tokenizer)
    affordable = math.isqrt(MAX_ATTENTION // text.get("num_attention_heads", 16))
    if about["task"] in ("next-token", "fill-mask"):
        affordable = min(affordable, MAX_LOGITS // about["vocabulary"])
    found = stated
    if stated <= affordable:  # RoBERTa and its relatives state two positions more than they take
        found = next(filter(accepts, range(stated, max(0, stated - 3), -1)), 0)
    if not found:
        found = max(itertools.takewhile(accepts, _USUAL_LENGTHS), default=8)
    about |= {"positions": found, "max_length": int(min(found, cut)), "tested_length": min(found, affordable)}


def describe(signature: ConvertedModel, about: dict[str, Any], classes: list[str]) -> None:
    """Add the description to a signature, with the roles of outputs and the certificate's sentences."""
    task = about["task"]
    for output in signature.outputs:
        if output["name"].endswith("logits") and task not in ("features", "score", "multi-label"):
            output["role"] = "scores"
    if "classification" in task or task == "multi-label":
        signature.classes = classes
    if task == "next-token":
        signature.limits.append(FORWARD_ONLY)
    if about.get("positions", 0) > about["tested_length"]:
        signature.limits.append(
            f"The model takes {about['positions']:,} tokens. Lengths above {about['tested_length']:,} are not tested: "
            "they need too much memory."
        )
    signature.processing = about


def of_exported(signature: ConvertedModel, model: Any, folder: Path | None, call: Call) -> None:
    """Add the description to the signature of a model that the user exported, if it has the inputs of transformers.

    `model` is its ONNX form, and `call` runs the original. `folder` has its configuration, if there is one.
    """
    inputs = signature.inputs
    config = read(folder / "config.json") if folder else {}
    names = [one["name"] for one in inputs]
    about = start(config, names)
    if not (_has_usual_inputs(inputs) and _can_prepare(about["takes"], folder)):
        return
    if not folder and not (_is_large(model) and len(names) > 1):
        return
    wanted = {"start_logits", "end_logits"} if about["task"] == "question-answering" else {"logits"}
    if not wanted <= {one["name"] for one in signature.outputs}:
        about["task"] = "features"
    if tokens := _token_inputs(inputs):
        accepts = partial(_accepts, call, inputs)
        if not accepts(1):  # its lengths have other rules than a maximum
            return
        about["vocabulary"] = about["vocabulary"] or tokens[0].get("between", [0, 99])[1] + 1
        lengths(folder or Path(), config, about, accepts)
    describe(signature, about, labels(config))
    if _lacks_pooling(signature, folder):
        signature.limits.append("The file lacks the pooling in modules.json. To include it, translate with --file .")


def _token_inputs(inputs: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [one for one in inputs if one["name"].endswith("input_ids")]


def _has_usual_inputs(inputs: list[dict[str, Any]]) -> bool:
    """Whether the inputs have the names of transformers, a free number of rows and a free number of tokens."""
    has_names = all(one["name"] in INPUTS for one in inputs)
    has_free_rows = all(one["shape"][0] is None for one in inputs)
    shapes = [one["shape"] for one in _token_inputs(inputs)]
    has_free_length = all(len(shape) == 2 and not isinstance(shape[1], int) for shape in shapes)
    return has_names and has_free_rows and has_free_length


def _can_prepare(takes: list[str], folder: Path | None) -> bool:
    """Whether test inputs of these kinds can be generated. Only texts need no preprocessor."""
    if takes == ["text"]:
        return True
    return bool(takes) and folder is not None and has_preprocessor(folder)


def _is_large(model: Any) -> bool:
    return sum(math.prod(one.dims) for one in model.graph.initializer) >= MIN_PARAMETERS


def _accepts(call: Call, inputs: list[dict[str, Any]], length: int) -> bool:
    """Whether the model answers a row of `length` tokens."""
    values = {"attention_mask": 1, "input_ids": 5, "position_ids": length - 1}
    arrays = {}
    try:
        for one in inputs:
            row = [size if isinstance(size, int) else length for size in one["shape"][1:]]
            arrays[one["name"]] = np.full([1, *row], values.get(one["name"], 0), one["dtype"])
        call(arrays)
    except Exception:  # each framework has its own errors
        return False
    return True


def _lacks_pooling(signature: ConvertedModel, folder: Path | None) -> bool:
    """Whether the folder is one of sentence-transformers, but the model returns no embedding of the sentence."""
    if folder is None or not (folder / "modules.json").is_file():
        return False
    return signature.outputs[-1]["name"] != "sentence_embedding"


def _of_text(config: dict[str, Any]) -> dict[str, Any]:
    """The configuration of the part that reads or writes tokens."""
    parts = (config.get("decoder") or config.get("text_config") or {}, config)
    return {key: value for part in parts for key, value in part.items() if value is not None}
