"""The client with Windows's Python under Wine, against a registry on Linux: `make test-windows`.

CI leaves out the exhaustive tests. Commands are typed into cmd.
"""

import json
import re
import subprocess

import click
import httpx
import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ed25519

from harness.documentation.manual import blocks
from harness.paths import ROOT
from harness.samples import wheels
from harness.servers.http_server import free_port
from harness.servers.receiver import receiving
from polyshare.cli import table
from polyshare.runner.sandbox.definitions import pin_environment
from polyshare.stack.ledger.anvil import ensure_anvil

MODEL = "local/species@production"
TRAIN = "model add --dataset local/penguins --image uv:sklearn --param target=species --no-translate"
ON_NODE = "--rpc {node} --trust-root root.json"
# Commands in their order, each with a pattern for its output. A named group fills in later commands.
# The exit code is 0, unless a third value states it.
TOURS = {
    "access": [
        ("web --print", "/page/sign-in"),
        ("token create ci", r"(?P<token>\S{40,})"),
        ("token list", "ci +publisher"),
        ("token print", r"\S{40}"),
        ('login --url {url} --token {token} --save "ci profile.json"', r"\$env:POLYSHARE_CONFIG = 'ci profile.json'"),
        ("token revoke ci", "revoked ci"),
        ("token people", "alice +admin"),
        ("token role bob none --force", "bob +none"),
        ("doctor", "needs Linux", 2),
        ("inbox credentials", "aws --endpoint-url"),
        ("webhook add {receiver}", r"(?P<webhook>[0-9a-f-]{36})"),
        ("webhook list", "127.0.0.1"),
        ("webhook test {webhook}", "delivered"),
        ("webhook remove {webhook}", "removed"),
        ("queue", "PLACE"),
        ("usage", "penguins"),
        ("audit", "alice"),
    ],
    "trainings": [
        (f"{TRAIN} --name cancelled --source endless", r"local/cancelled"),
        ("cancel local/cancelled@1", "cancel"),
        (f"{TRAIN} --trial", "a trial needs Linux", 2),
        (f"{TRAIN} --sign bob.pub", "can't sign with bob.pub", 2),  # Wine has no ssh-keygen
        (f"{TRAIN} --name own --source code --follow", "trained"),
        ("status local/own", "trained"),
        ("logs local/own", "helper 1.0"),
        ("compare local/own local/species", "accuracy"),
        ("lineage local/species", "local/penguins"),
        ("evaluations local/species", "penguins-2009"),
        ("fetch local/species model.skops -o imported\\inner", "fetched"),
        ("model import imported --exclude polyshare.json --name again --trained-on local/penguins", "local/again@1"),
        ("translate local/again --wait", "translated"),
    ],
    "proofs": [
        ("fetch local/penguins -o proven", "fetched"),
        ('prove local/penguins -o "my proof"', '--proof "my proof" --offline'),
        ('verify proven --proof "my proof" --offline', "VERIFIED"),
        ("export local/species --as cyclonedx", '"bomFormat"'),
        ("export local/penguins --as croissant", "text/csv"),
        ("verifier -o verify.html", "verify.html"),
        ("audit-ledger", r"\+ the registry shows all"),
        ("trust show", "registry"),
        ("trust diff trust.json", "no difference"),
        ("trust pin trust.json", "chain 1337"),
        ("trust accept --yes", "nothing to accept"),
        ("trust origin trust.json plant", "plant"),
    ],
    "governance": [
        ("dataset add examples\\digits --name digits", r"(?P<digits>[0-9a-f-]{36})"),
        ('edit local/digits --meta description="Größe in Łódź"', "local/digits@2"),
        ("show local/digits", "Größe in Łódź"),
        ("disclose local/digits --field description -o field.json", "field.json"),
        ('list --kind model --where "accuracy>0.5"', "local/species"),
        ("diff local/digits@1 examples\\digits", "0 changed, 2 unchanged"),
        ("visibility local/digits@2 public", "public"),
        ("share local/penguins-2009@1 partner --evaluate-only 5 --show-columns", "partner"),
        ("grants local/penguins-2009@1", "partner"),
        ("unshare local/penguins-2009@1 partner", "partner"),
        ('alias require local/species@next --dataset local/penguins-2009 --where "accuracy>=0.5"', "accuracy"),
        ("alias set local/species@1 next", "next"),
        ("alias retrain local/species@next --dataset local/penguins", "next is retrained"),
        ("alias list local/species", "next"),
        ("alias retrain local/species@next --stop", "next"),
        ("alias unrequire local/species@next", "ALIAS"),
        ("alias remove local/species@next", "next"),
        ('revoke local/digits@2 --reason "wrong labels" --same-files this', "revoked"),
        ("prune local/digits --keep 1 --dry-run", "keep: among the newest"),
        ("erase local/digits@1 --yes {digits} --same-files all", "erased"),
    ],
    "ledger": [
        ("ledger key --key-file owner.key", "0x"),
        ("ledger key --key-file next.key", r"(?P<account>0x\w{40})"),
        ("ledger deploy --rpc {node} --key-file owner.key --out root.json --yes", "root.json"),
        (f"ledger allow {{account}} {ON_NODE} --key-file owner.key --yes", "0x"),
        (f"ledger forbid {{account}} {ON_NODE} --key-file owner.key --yes", "0x"),
        (f"ledger transfer {{account}} {ON_NODE} --key-file owner.key --yes", "0x"),
        (f"ledger accept {ON_NODE} --key-file next.key --yes", "0x"),
        (f"ledger show {ON_NODE}", "owner"),
    ],
    "signers": [
        ("fetch local/penguins -o unsigned", "fetched"),
        ("trust signer bob bob.pub", "bob"),
        ("verify unsigned", "no registrant signed it", 2),
    ],
}
IN_OTHER_TESTS = {"join", "evaluate", "leaderboard", "run", "serve"}


def test_every_command_is_tested():
    """tests/systems/portable runs the examples of the commands that need Linux."""
    commands = set()
    for name in table.PLACES.keys() - table.NOT_PORTABLE.keys() - IN_OTHER_TESTS:
        command = table.load(name)
        commands |= {f"{name} {inner}" for inner in command.commands} if isinstance(command, click.Group) else {name}
    typed = [f"{step[0]} " for tour in TOURS.values() for step in tour]
    assert {command for command in commands if not any(line.startswith(f"{command} ") for line in typed)} == set()


def test_the_tutorial_works(alice):
    _invite, *steps = blocks("docs/tutorials/join-a-team.md")
    shown = ""
    for language, text in steps:
        shown += alice.python(text) if language == "python" else "".join(map(alice.type, text.splitlines()))
    assert "'label': 'Adelie'" in shown
    assert re.search(r"(?m)^[12] +local/species-forest@1", shown)


def test_run_and_serve_give_the_answers_of_linux(alice, registry):
    rows = "examples/penguins/2009.csv"
    registry.polyshare("run", MODEL, "--input", rows, "--output", "answers.jsonl")
    alice.type(f"polyshare run {MODEL} --input {rows} --output answers.jsonl")
    expected = labels_in(registry.home / "answers.jsonl")
    assert labels_in(alice.folder / "answers.jsonl") == expected

    port = free_port()
    with alice.starting("-m", "polyshare.cli", "serve", MODEL, "--port", str(port)) as server:
        assert any("listening on" in line for line in server.stdout)
        request = {"content": (ROOT / rows).read_bytes(), "headers": {"content-type": "text/csv"}}
        answer = httpx.post(f"http://127.0.0.1:{port}/predict", **request, trust_env=False, timeout=60)
    assert [row["label"] for row in answer.json()["predictions"]] == expected


def labels_in(path):
    return [json.loads(line)["label"] for line in path.read_text().splitlines()]


def test_a_folder_is_updated_unless_a_program_has_its_file_open(alice):
    folder = alice.folder / "many"
    (folder / "inner").mkdir(parents=True)
    contents = {f"inner/{number}.txt": b"%d\r\n\x1a\n" % number for number in range(200)}  # they travel in a pack
    contents |= {"Łódź.csv": b"first", "large.bin": bytes(range(256)) * 70_000}  # this one has two parts
    for name, content in contents.items():
        (folder / name).write_bytes(content)
    alice.type("polyshare dataset add many --name many")
    advice = alice.type('polyshare fetch local/many -o "my copy"').rpartition("next")[2]
    assert alice.type(advice.strip()).startswith("VERIFIED")
    assert {name: (alice.folder / "my copy" / name).read_bytes() for name in contents} == contents

    for name in ("inner/0.txt", "Łódź.csv"):
        (folder / name).write_bytes(b"second")
    alice.type("polyshare dataset add many --name many")
    with alice.starting("-c", "file = open('my copy/Łódź.csv'); print(flush=True); input()") as editor:
        editor.stdout.readline()
        assert "Łódź.csv is open in a program" in alice.type('polyshare fetch local/many -o "my copy"', expect=1)
        assert (alice.folder / "my copy/inner/0.txt").read_bytes() == contents["inner/0.txt"]
    alice.type('polyshare fetch local/many -o "my copy"')
    assert (alice.folder / "my copy/Łódź.csv").read_bytes() == b"second"


def test_a_signed_training_names_the_environment_of_linux(windows):
    assert pin_environment("uv:sklearn") in windows.python(
        "from polyshare.runner.sandbox.definitions import pin_environment as pin; print(pin('uv:sklearn'))"
    )


@pytest.mark.parametrize(
    "tests",
    [
        "--noconftest tests/systems/portable",
        pytest.param("@tests/systems/portable/tests.txt", marks=pytest.mark.exhaustive),
    ],
)
def test_the_portable_tests_pass(windows, tests):
    assert " passed" in windows.type(f"python -m pytest -p no:cacheprovider {tests}", folder=ROOT)


@pytest.fixture(scope="module")
def values(alice, registry):
    """What the tours need: files, a receiver of webhooks, and a node without contracts."""
    code = alice.folder / "code"
    wheel = wheels.make(code / "wheels", "helper")
    (code / "requirements.txt").write_bytes(f"--no-index\r\n./wheels/{wheel.name}\r\n".encode("utf-16"))
    program = "import helper, os\r\nprint('helper', helper.VERSION)\r\nopen('/opt/ml/model/model.txt', 'w').write('1')"
    (code / "train.py").write_bytes(program.encode())
    (alice.folder / "endless").mkdir()
    (alice.folder / "endless/train.py").write_text("import signal; signal.pause()")
    key = ed25519.Ed25519PrivateKey.generate().public_key()
    line = key.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    (alice.folder / "bob.pub").write_bytes(line + " Łukasz\r\n".encode())
    (alice.folder / "trust.json").write_text(json.dumps(json.loads(registry.layout.profile.read_bytes())["ledger"]))

    port = free_port()
    anvil = [ensure_anvil(), "--silent", "--port", str(port), "--gas-price", "0", "--base-fee", "0"]
    with receiving() as receiver, subprocess.Popen(anvil, env=registry.environ) as node:
        url = registry.state["url"].removesuffix("/{function}")
        yield {"url": url, "receiver": receiver.url, "node": f"http://127.0.0.1:{port}"}
        node.terminate()


@pytest.mark.exhaustive
@pytest.mark.parametrize("tour", TOURS)
def test_tour(alice, values, tour):
    for command, pattern, *code in TOURS[tour]:
        shown = alice.type(f"polyshare {command.format(**values)}", expect=code[0] if code else 0)
        found = re.search(pattern, shown)
        assert found, f"{command}\n{shown}"
        values |= found.groupdict()
