"""Trainings of revisions 3 and 4 of the contract repeat as they ran: they choose files as release 0.7.0 did."""

import ast
import json

import pytest

from polyshare.jobs import contract
from polyshare.sandbox import sources
from polyshare.sandbox.limits import Limits
from polyshare.sandbox.run import Prepared
from tests.support.machines import releases
from tests.support.paths import ROOT

pytestmark = pytest.mark.slow
LIBRARY = "shared/polyshare"
KEPT = {  # the present path of each module that chose files in 0.7.0
    "jobs/launcher/selection.py": "jobs/launcher/frozen/revision_4.py",
    "jobs/launcher/checkpoints.py": "jobs/launcher/frozen/checkpoints.py",
    "model_files/inventory.py": "jobs/launcher/frozen/inventory.py",
    "jobs/launcher/file_kinds.py": "jobs/launcher/file_kinds.py",
    "model_files/content.py": "toolkit/model_files/content.py",
    "model_files/formats.py": "toolkit/model_files/formats.py",
    "model_files/outline.py": "toolkit/model_files/outline.py",
}


def code_of(file):
    """Without the module's docstring and its imports."""
    statements = ast.parse(file.read_text()).body[1:]
    return [ast.unparse(one) for one in statements if not isinstance(one, ast.Import | ast.ImportFrom)]


@pytest.mark.parametrize(("released", "present"), KEPT.items())
def test_recognition_of_files_is_unchanged(released, present):
    """Before you change a shared module, copy it to jobs/launcher/frozen, and import the copy there."""
    assert code_of(ROOT / LIBRARY / present) == code_of(releases.checkout(releases.RELEASES[7]) / LIBRARY / released)


@pytest.mark.parametrize(("release", "revision", "expected"), [("0.6.0", 4, "0.7.0"), ("0.7.0", 5, "current")])
def test_each_revision_gets_its_own_observer(tmp_path, release, revision, expected):
    (reference,) = (one for one in json.loads(sources.RELEASED.read_bytes())[release] if one.startswith("uv:sklearn@"))
    job = contract.JobFolders(tmp_path)
    job.make()
    job.code.mkdir()
    (job.code / "train.py").touch()
    prepared = Prepared(reference)
    contract.training(prepared, job, contract.Invocation(revision=revision), [], Limits(), tmp_path / "log")
    library, file = ROOT, "toolkit/observer/notes.py"
    if expected != "current":
        library, file = releases.checkout(releases.RELEASES[7]), "observer/notes.py"
    assert (tmp_path / "launcher/library/polyshare" / file).read_text() == (library / LIBRARY / file).read_text()
