"""A registry on a machine without namespaces and without Landlock, where a job could write the user's files."""

import json
import pickle
import sys

import httpx
import pytest
from huggingface_hub import HfApi

from harness.machines.machine import Machine, choose_port
from harness.paths import ROOT
from harness.samples.folders import write

PREFIX = (sys.executable, str(ROOT / "tools/without_namespaces.py"), "--without-landlock")
REFUSAL = "other people's code needs full isolation, or POLYSHARE_TRUST_ALL_CODE=1"
TRAINING = ("model", "add", "--dataset", "local/digits", "--image", "uv:sklearn")


@pytest.fixture(scope="module")
def machine(slow, tmp_path_factory):
    """The folder `marking` has a program that leaves the file `ran` in the user's home."""
    home = tmp_path_factory.mktemp("home")
    write(home, {"marking/train.py": f"open('{home}/ran', 'w'); open('model', 'w').write(__file__)"})
    with Machine(home, prefix=PREFIX).running() as running:
        running.json("dataset", "add", str(ROOT / "examples/digits"), "--name", "digits")
        running.polyshare("login", "--user", "bob", "--save", "bob.json")
        yield running


def as_bob(machine):
    return {"POLYSHARE_CONFIG": str(machine.home / "bob.json")}


def check_refused(machine, *arguments, **options):
    done = machine.polyshare(*arguments, expect=None, **options)
    assert done.returncode
    assert REFUSAL in done.stdout + done.stderr
    assert not (machine.home / "ran").exists()


@pytest.mark.exhaustive
def test_own_script_goes_the_whole_way(machine):
    source = "--source", str(ROOT / "examples/scikit_learn"), "--name", "reader", "--follow"
    machine.polyshare(*TRAINING, *source, "--", "/opt/ml/input/data/train/digits.csv")
    machine.polyshare("translate", "local/reader", "--wait")
    with machine.client() as client:
        model = client.load("local/reader")
        client.fetch("local/reader", machine.home / "reader")
    assert (model.predictor.preprocessing, model.predict(ROOT / "examples/digit.csv").outputs["label"]) == ("raw", [2])
    machine.polyshare("run", "local/reader", "--input", str(ROOT / "examples/digit.csv"))
    machine.polyshare("evaluate", "local/reader", "--dataset", "local/digits", "--wait")
    assert "the kernel lacks Landlock" in machine.polyshare("verify", "reader").stdout
    assert machine.json("reproduce", "local/reader")["found"]["outcome"] == "MATCH"
    check_refused(machine, "reproduce", "local/reader", environ=as_bob(machine))


def test_another_users_training_is_refused(machine):
    check_refused(machine, *TRAINING, "--source", "marking", "--name", "bobs", "--follow", environ=as_bob(machine))
    check_refused(machine, "model", "add", "--like", "local/bobs@1", "--follow")
    for version in ("local/bobs@1", "local/bobs@2"):
        check_refused(machine, "model", "add", "--like", version, "--trial")


def test_http_the_page_and_the_hub_get_the_same_refusal(machine):
    url = machine.state["url"].removesuffix("/{function}")
    token = json.loads((machine.home / "bob.json").read_text())["token"]
    training = {"dataset": "local/digits", "image": "uv:sklearn"}
    with httpx.Client(base_url=url, headers={"authorization": f"Bearer {token}"}, trust_env=False) as http:
        source = {"source": ("train.py", (machine.home / "marking/train.py").read_bytes())}
        http.post("/register_model/", data={**training, "name": "form"}, files=source).raise_for_status()
        assert http.post("/page/train", data={**training, "name": "page"}).is_redirect
    for name in ("form", "page"):
        check_refused(machine, "status", f"local/{name}", "--follow")
    hub = HfApi(f"{url}/hf", token=machine.client().profile.token)
    hub.create_repo("local/hub")
    hub.upload_file(path_or_fileobj=b"\x80\x04sklearn.svm", path_in_repo="model.pkl", repo_id="local/hub")
    check_refused(machine, "translate", "local/hub", "--wait")


def test_imported_pickle_is_refused(machine):
    class Marking:
        def __reduce__(self):
            return open, (str(machine.home / "ran"), "w")

    write(
        machine.home,
        {
            "pickled/model.json": pickle.dumps(Marking(), 0),
            "pickled/signature.json": '{"framework": "sklearn", "model": "model.json"}',
        },
    )
    machine.polyshare("model", "import", "pickled", "--name", "disguised")
    check_refused(machine, "translate", "local/disguised", "--wait")
    write(machine.home, {"base.pkl": pickle.dumps(Marking())})
    machine.polyshare("model", "import", "base.pkl", "--name", "base")
    for how in ("--follow", "--trial"):
        check_refused(machine, *TRAINING, "--input", "base=local/base", how)


def test_setting_lets_other_peoples_code_run_and_a_repetition_accuses_nobody(machine):
    machine.polyshare("down")
    trusting = {"POLYSHARE_TRUST_ALL_CODE": "1"}
    (warning,) = machine.polyshare("up", "--detach", environ=trusting).stderr.splitlines()
    assert "everybody's jobs run with weaker isolation" in warning
    source = "--source", "marking", "--name", "allowed", "--no-translate", "--follow"
    machine.polyshare(*TRAINING, *source, environ=as_bob(machine))
    (machine.home / "ran").unlink()
    check_refused(machine, "reproduce", "local/allowed")
    assert (
        "DIFFERENT-ENVIRONMENT" in machine.polyshare("reproduce", "local/allowed", environ=trusting, expect=None).stdout
    )
    (machine.home / "ran").unlink()


def test_doctor_examines_the_running_node(machine):
    unrestricted = Machine(machine.home)
    report = unrestricted.polyshare("doctor", expect=None).stdout
    assert "other users of this machine can rewrite the embedded ledger" in report


def test_teams_server_starts_only_if_told_and_runs_no_job(machine):
    machine.polyshare("down")
    address = "--host", "localhost", "--https-port", str(choose_port(17_000))
    up = "up", "--detach", *address, "--certificate", "internal"
    refused = machine.polyshare(*up, expect=None)
    assert refused.returncode
    assert "could rewrite the team's ledger" in refused.stderr
    assert REFUSAL in machine.polyshare(*up, environ={"POLYSHARE_OPEN_LEDGER_PORT": "1"}).stderr
    check_refused(machine, *TRAINING, "--follow")
