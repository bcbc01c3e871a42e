"""Models as their users make them, on real data. A certificate that says they agree must hold on fresh data.

The gate sees neither these data nor the answers: the program that trains a model saves both (fresh.py), as its user
would compute them. The results are saved in .make/translation, for docs/reference/translation-matrix.md.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from polyshare.translation import certificate
from polyshare.translation.pipeline import TranslationFailed
from tests.support.paths import TRANSLATION
from tests.support.translation import declared
from tests.support.translation.workshop import Workshop, run, train
from tools import translation_matrix

pytestmark = pytest.mark.exhaustive
MODELS = declared.models(declared.REAL)


@pytest.mark.parametrize("name", MODELS)
def test_certificate_holds_on_fresh_data(name: str, tmp_path: Path) -> None:
    model = MODELS[name]
    trained = train(name, tmp_path / "trained")
    if model.refused is not None:
        with pytest.raises(TranslationFailed, match=model.refused) as raised:
            Workshop(tmp_path / "w").translate(trained)
        translation_matrix.keep(name, {"refused": str(raised.value)})
        return
    made = Workshop(tmp_path / "w").translate(trained)
    found = json.loads(run("uv:gate", str(TRANSLATION / "fresh.py"), str(made.model), str(trained / "fresh.npz")))
    verdict = certificate.decode(made.certificate.read_bytes()).verdict
    translation_matrix.keep(name, {"verdict": verdict, **found})
    assert found["rows"] >= 30
    assert found["wrong"] == 0, f"{verdict}, but {found['wrong']} of {found['rows']} rows differ: {found['example']}"
