"""polyshare.load gives only a verified translation, from the registry or from a folder."""

import html
from dataclasses import replace

import pandas as pd
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

import polyshare
from harness.worlds.served_model import LABELS, PROBABILITIES, REF, ROWS
from polyshare.client import Client, Profile


def test_alias_is_loaded_once_from_the_store_and_predicts_raw_rows(late):
    model = polyshare.load(REF)
    assert (model.version, model.contract) == ("acme/late@1", late.versions[1].address)
    answers = model.predict(pd.DataFrame(ROWS))
    assert answers.outputs["probabilities"] == pytest.approx(PROBABILITIES, abs=1e-14)
    assert [row["label"] for row in answers.records()] == LABELS

    downloaded = late.server.downloaded
    assert polyshare.load(REF).predict(ROWS[0]).outputs["label"].tolist() == LABELS[:1]
    assert late.server.downloaded == downloaded

    with pytest.warns(UserWarning, match="unknown text"):
        model.predict(ROWS[0] | {"town": "Graz"})
    with pytest.raises(polyshare.Invalid, match="row 2, column 'weight'"):
        model.predict([ROWS[0], ROWS[1] | {"weight": "heavy"}])
    pd.DataFrame(ROWS).to_csv(late.home / "rows.csv", index=False)
    assert Client().predict(REF, str(late.home / "rows.csv")).outputs["label"].tolist() == LABELS


def test_what_is_not_verified_is_refused(late):
    with pytest.raises(polyshare.Invalid, match="is a dataset"):
        polyshare.load("acme/parcels")
    with pytest.raises(polyshare.Misconfigured, match="no ledger is pinned"):
        Client(Profile(late.profile.url, late.profile.token)).load(REF)
    key = Ed25519PrivateKey.generate().public_key().public_bytes(Encoding.OpenSSH, PublicFormat.OpenSSH)
    signers = {"signers": {"alice": key.decode()}}
    with pytest.raises(polyshare.Undecided, match="sign"):
        Client(replace(late.profile, ledger=late.profile.ledger | signers)).load(REF)
    with pytest.raises(polyshare.Invalid, match="number of seconds"):
        polyshare.load(REF, max_age="1h")
    with pytest.raises(polyshare.Invalid, match="CUDAExecutionProvider"):
        polyshare.load(REF, provider="cuda")
    late.revoke(1)
    with pytest.raises(polyshare.Conflict, match="acme/late@1 is revoked: backdoor"):
        polyshare.load(REF, allow_revoked=True)
    late.govern("revoke", late.dataset.id, {"reason": "poisoned"})
    with pytest.raises(polyshare.Conflict, match="revoked source, dataset acme/parcels@1"):
        polyshare.load("acme/late@2")
    assert polyshare.load("acme/late@2", allow_revoked=True).version == "acme/late@2"


def test_page_of_a_translated_model_shows_the_calls(late):
    model, dataset = (late.server.call("page", "GET", f"/assets/{one.id}") for one in (late.versions[2], late.dataset))
    assert 'polyshare.load("acme/late@2")' in html.unescape(model.body.decode())
    assert b"polyshare serve acme/late@2" in model.body
    assert b"polyshare serve" not in dataset.body
