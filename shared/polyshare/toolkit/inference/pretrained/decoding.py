"""Turns a pretrained model's outputs for one sample into words: a label, entities, an answer or a transcript."""

from __future__ import annotations

import json
from typing import Any

import numpy as np

from polyshare.toolkit.inference.pretrained.media import MediaSample
from polyshare.toolkit.inference.pretrained.preprocessing import Preprocessor, Row

_LONGEST_ANSWER = 30  # tokens
_OUTPUTS = {
    "classification": {"label": "string", "score": "float32"},
    "multi-label": {"labels": "string"},
    "transcription": {"text": "string"},
    "next-token": {"next_token": "string", "score": "float32"},
    "fill-mask": {"tokens": "string"},
    "token-classification": {"entities": "string"},
    "question-answering": {"answer": "string", "score": "float32"},
}


def outputs(model: Preprocessor) -> dict[str, str]:
    """The names and types of the values that `decoded` returns."""
    task = model.about["task"]
    return _OUTPUTS.get(task, {}) if model.has_tokenizer or task in ("classification", "multi-label") else {}


def decoded(model: Preprocessor, classes: list[Any], sample: MediaSample, inputs: Row, outputs: Row) -> dict[str, Any]:
    """The decoded texts and numbers by name. It is empty if the outputs need no decoding, like embeddings."""
    task, logits = model.about["task"], outputs.get("logits", np.zeros(0))
    if task == "classification":
        return {"label": classes[logits.argmax()], "score": _softmax(logits).max()}
    if task == "multi-label":
        return {"labels": _json([classes[at] for at in np.flatnonzero(logits > 0)])}
    if not model.has_tokenizer:
        return {}
    tokenizer = model.tokenizer
    if task == "transcription":
        return {"text": tokenizer.decode(logits.argmax(-1).tolist())}
    if task == "next-token":
        return {"next_token": tokenizer.decode([int(logits[-1].argmax())]), "score": _softmax(logits[-1]).max()}
    if task == "fill-mask":
        best = logits[inputs["input_ids"] == tokenizer.mask_token_id].argmax(-1)
        return {"tokens": _json([tokenizer.decode([one]).strip() for one in best.tolist()])}
    if task not in ("token-classification", "question-answering") or not tokenizer.is_fast:
        return {}
    tokens = tokenizer(*sample.texts, truncation=True, max_length=model.about["max_length"]).encodings[0]
    if task == "token-classification":
        return {"entities": _json(_entities(sample.texts[0], tokens, [classes[at] for at in logits.argmax(-1)]))}
    return _answer(sample.texts[1], tokens, outputs)


def _answer(text: str, tokens: Any, outputs: Row) -> dict[str, Any]:
    """The most probable span of the context `text`, and its probability."""
    context = [at for at, part in enumerate(tokens.sequence_ids) if part == 1]
    if not context:
        return {"answer": "", "score": np.float32(0)}
    starts, ends = (_softmax(outputs[name][[0, *context]])[1:] for name in ("start_logits", "end_logits"))
    spans = np.tril(np.triu(np.outer(starts, ends)), _LONGEST_ANSWER - 1)
    first, last = (tokens.offsets[context[at]] for at in np.unravel_index(spans.argmax(), spans.shape))
    return {"answer": text[first[0] : last[1]].strip(), "score": spans.max()}


def _entities(text: str, tokens: Any, labels: list[str]) -> list[tuple[str, str]]:
    """Pairs of words and their label. A word has the label of its first token; I-X and E-X continue an X."""
    spans: list[list[Any]] = []
    previous = None
    for word, (start, end), label in zip(tokens.word_ids, tokens.offsets, labels, strict=True):
        if word is None:
            continue
        kind = label[2:] if label[:2] in ("B-", "I-", "E-", "S-") else label
        if spans and (word == previous or (label[:2] in ("I-", "E-") and spans[-1][2] == kind)):
            spans[-1][1] = end
        else:
            spans.append([start, end, kind])
        previous = word
    return [(text[start:end].strip(), kind) for start, end, kind in spans if kind != "O"]


def _softmax(logits: np.ndarray) -> np.ndarray:
    powers = np.exp(logits - logits.max())
    return np.asarray(powers / powers.sum())


def _json(value: object) -> str:
    return json.dumps(value, ensure_ascii=False)
