"""Models as their users make them, on real data. A certificate that says they agree must hold on fresh data.

The gate sees neither these data nor the answers: the program that trains a model saves both (fresh.py), as its user
would compute them. The results are saved in .make/translation, for docs/reference/translation-matrix.md.
"""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from harness.paths import TRANSLATION
from harness.translation import declared
from harness.translation.measurement import measuring
from harness.translation.workshop import Workshop, run, train
from polyshare.runner.translation import certificate
from polyshare.runner.translation.pipeline import TranslationFailed

pytestmark = pytest.mark.exhaustive
MODELS = declared.models(declared.REAL)


@pytest.mark.parametrize("name", MODELS)
def test_certificate_holds_on_fresh_data(name: str, tmp_path: Path) -> None:
    with measuring(name) as measured:
        trained = train(name, tmp_path / "trained")
        workshop = Workshop(tmp_path / "w", prepare=measured.prepare)
        if refusal := MODELS[name].refused:
            with pytest.raises(TranslationFailed, match=refusal) as raised:
                workshop.translate(trained)
            measured.values["refused"] = str(raised.value)
            return
        made = workshop.translate(trained)
        found = json.loads(run("uv:gate", str(TRANSLATION / "fresh.py"), str(made.model), str(trained / "fresh.npz")))
        verdict = certificate.decode_certificate(made.certificate.read_bytes()).verdict
        measured.values |= {"verdict": verdict, **found}
        assert found["rows"] >= 30
        difference = f"{found['wrong']} of {found['rows']} rows differ: {found['example']}"
        assert found["wrong"] == 0, f"{verdict}, but {difference}"
