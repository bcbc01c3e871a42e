"""Merges an adapter of PEFT, such as LoRA, into the base model that its training had as an input."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import torch

from polyshare.toolkit.pickles import torch_weights
from polyshare.toolkit.programs import paths
from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import processing

CONFIG = "adapter_config.json"
_HEADS = ("classifier.weight", "classifier.out_proj.weight", "score.weight")
_LOADERS = {  # by the adapter's task
    "SEQ_CLS": "AutoModelForSequenceClassification",
    "TOKEN_CLS": "AutoModelForTokenClassification",
    "QUESTION_ANS": "AutoModelForQuestionAnswering",
    "CAUSAL_LM": "AutoModelForCausalLM",
    "SEQ_2_SEQ_LM": "AutoModelForSeq2SeqLM",
}


def merged(folder: Path, stated: dict[str, Any]) -> tuple[Any, list[str]]:
    """The model, and the weights that neither the base nor the adapter has; those are NaN. Raises Unsupported."""
    config = processing.read(folder / CONFIG)
    saved = config.get("base_model_name_or_path") or ""
    _, is_input, channel = saved.rpartition("/input/data/")  # the training can have had another root
    base = paths.ROOT / "input/data" / channel if is_input else Path(saved)
    if not (base / "config.json").is_file():
        raise Unsupported(
            f"the folder has a PEFT adapter without its base {str(base)[:200]!r}: train it with --input base=MODEL, or "
            "save model.merge_and_unload() in a new folder"
        )
    import peft
    import transformers

    saved_class = (config.get("auto_mapping") or {}).get("base_model_class", "AutoModel")
    loader = getattr(transformers, _LOADERS.get(config.get("task_type") or "", saved_class))
    options = {name: value for name, value in (stated.get("config") or {}).items() if value is not None}
    if classes := stated.get("classes") or _numbered_classes(folder):
        options["id2label"] = dict(enumerate(map(str, classes)))
    options |= {"dtype": torch.float32, "trust_remote_code": False, "ignore_mismatched_sizes": True}
    model, found = loader.from_pretrained(base, output_loading_info=True, **options)
    new = {*found["missing_keys"], *(name for name, *_ in found["mismatched_keys"])}
    for name, weights in model.named_parameters():
        if name in new:
            weights.data.fill_(torch.nan)
    model = peft.PeftModel.from_pretrained(model, folder).merge_and_unload()
    return model, [name for name, weights in model.named_parameters() if weights.isnan().any()]


def _numbered_classes(folder: Path) -> list[str]:
    states = map(torch_weights.read, folder.glob("adapter_model.*"))
    count = next((len(one) for state in states for name, one in state.items() if name.endswith(_HEADS)), 0)
    return [f"LABEL_{at}" for at in range(count)]
