"""Writes standalone.onnx, a translation that includes its preprocessing, and its description standalone.json."""

from __future__ import annotations

import json
from pathlib import Path

from polyshare.toolkit.data import preprocessing
from polyshare.toolkit.data.rules import Rules
from polyshare.toolkit.inference.predictor import Predictor
from polyshare.toolkit.inference.session import ProviderChoice, RuntimeSession
from polyshare.toolkit.programs.gate.standalone import check
from polyshare.toolkit.programs.gate.standalone.assembly import Impossible


def write(translation: Path, rules: Rules, data: Path | None, reading: dict[str, str], out: Path) -> dict[str, int]:
    """Write `out`.onnx and `out`.json, and return the figures of the certificate's `standalone`. Raises Impossible.

    The files of a pretrained model's preprocessor lie beside its `translation`.
    """
    if preprocessing.needs_declaration(rules):
        raise Impossible("the model needs prepared values, or may need them")
    session = RuntimeSession(translation, ProviderChoice(threads=1))
    if Predictor.of_session(session, rules).takes == "images":
        from polyshare.toolkit.programs.gate.standalone.frames import comparison  # late: it loads Pillow

        made = comparison.make(session, rules, data)
    else:
        made = check.make(session, rules, data, reading)
    out.with_name(f"{out.name}.onnx").write_bytes(made.content)
    out.with_name(f"{out.name}.json").write_text(json.dumps(made.description), "utf-8")
    return made.figures
