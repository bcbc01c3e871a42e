"""The public interface only grows. tests/vectors/interface has that of each release, from its own commit."""

import re

import pytest

from polyshare import AsyncClient, Client, Model, api
from polyshare.cli.use.hardware import run
from polyshare.jobs import environment
from polyshare.serving import model as serving
from polyshare.toolkit.inference import Answers
from tests.support.paths import ROOT, VECTORS
from tools.interface import broken, interface, parse

RELEASES = {path.stem: parse(path.read_text()) for path in sorted((VECTORS / "interface").glob("*.txt"))}
# They let readers of a model test guesses about the files of its private ancestors.
WITHDRAWN = re.compile(r".*(/lineage answer\.|answer\.lineage|api\.Relative).*: (salt|content_root)")
# That place takes a profile and a trust root alike, and both names work as keywords.
RENAMED = {f"polyshare.verify.{name}(): 2=profile" for name in ("verify", "verify_document")}


@pytest.mark.parametrize("release", RELEASES)
def test_nothing_of_a_release_is_gone(release):
    found = broken(RELEASES[release], interface(ROOT, RELEASES[release]))
    assert [one for one in found if not WITHDRAWN.fullmatch(one) and one not in RENAMED] == []


def test_removed_and_newly_required_flags_are_noticed(monkeypatch):
    monkeypatch.setattr(run, "params", [one for one in run.params if one.name != "gpu"])
    monkeypatch.setattr(next(one for one in run.params if one.name == "output"), "required", True)
    found = broken(RELEASES["2ee372d"], interface(ROOT, RELEASES["2ee372d"]))
    assert found == ["polyshare run: --gpu", "polyshare run: --output!", "polyshare run: -o!"]


def test_changes_of_the_readmes_api_are_noticed(monkeypatch):
    def load(model, *, provider):
        pass

    def construct(self, copy, hardware):
        self.contract = copy.contract

    monkeypatch.setattr(serving, "load", load)
    monkeypatch.setattr(Model, "__init__", construct)
    monkeypatch.delattr(Answers, "to_pandas")
    monkeypatch.setattr(AsyncClient, "fetch", Client.fetch)
    found = broken(RELEASES["e2ef6e9"], interface(ROOT, RELEASES["e2ef6e9"]))
    assert {
        "polyshare.load(): allow_revoked",
        "polyshare.load(): provider!",
        "polyshare.Model: version",
        "Answers: to_pandas",
        "polyshare.AsyncClient.fetch(): async",
    } <= set(found)


@pytest.mark.parametrize("build", ["", "-gpu", "-migraphx", "-openvino"])
def test_gate_has_its_former_name_too(build):
    former, present = (environment.digest_of(environment.resolve(f"uv:{name}{build}")) for name in ("verify", "gate"))
    assert former == present


def test_a_training_request_has_its_released_default_program():
    assert api.RegisterModel(image="uv:sklearn").program == "train.py"
