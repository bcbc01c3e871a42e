"""`serve` answers other machines only with a token, or on request. No test here listens: the folder has no model."""

import pytest

from polyshare.cli import main

REFUSAL = "set POLYSHARE_SERVE_TOKEN to require a token, or pass --without-token"


@pytest.mark.parametrize(
    ("options", "token", "is_refused"),
    [
        (["--host", "0.0.0.0"], "", True),
        (["--host", ""], " ", True),
        (["--host", "0.0.0.0"], "secret", False),
        (["--host", "", "--without-token"], "", False),
        (["--host", "localhost"], "", False),
        ([], "", False),
    ],
)
def test_other_addresses_need_a_token(tmp_path, monkeypatch, capsys, options, token, is_refused):
    monkeypatch.setenv("POLYSHARE_SERVE_TOKEN", token)
    monkeypatch.setenv("POLYSHARE_CONFIG", str(tmp_path / "profile.json"))
    assert main(["serve", str(tmp_path), "--port", "0", *options]) != 0
    assert (REFUSAL in capsys.readouterr().err) == is_refused
