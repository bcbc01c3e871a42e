"""The examples in the help of each command, and in docs/reference/commands.md."""

from __future__ import annotations

import click

# One example a line, without the leading `polyshare`. An example belongs to the command that it begins with.
# Double quotes work in every shell, also in cmd.
_EXAMPLES = """
up --detach
up --host models.example.org
web
invite alice --role reader
join
down
login --url https://models.example.org
token create ci --role publisher --days 30
token list
token print
token revoke ci
token people
token role alice none
doctor
doctor --cluster

dataset add parcels.csv --name parcels --meta licence=CC0-1.0
dataset add photos --name photos --split 0.2
model add --dataset acme/parcels --image uv:sklearn --name late --follow
model add --like acme/late --param estimator=random_forest --follow
model import model.onnx --name late --trained-on acme/parcels
edit acme/parcels --meta description="Parcels of 2026"
cancel acme/late@4
translate acme/late --wait
translate acme/late --example parcels.csv --dtype float32 --wait
inbox credentials

list --kind dataset
list --where "accuracy>0.9" --sort accuracy
show acme/late@production
show acme/late@4 --hashes
status acme/late --follow
logs acme/late --follow
compare acme/late@3 acme/late@4
diff acme/parcels@1 acme/parcels@2
diff acme/photos ./photos
lineage acme/late@4
webhook add https://ci.example.org/hook --on trained,revoked
webhook list
webhook remove 01a2b6e5-3725-7dc7-81a9-5ee5c766fec6
webhook test 01a2b6e5-3725-7dc7-81a9-5ee5c766fec6

evaluate acme/late@4 --dataset acme/march --by site --wait
evaluations acme/late@4
leaderboard acme/march --sort f1

fetch acme/parcels
fetch acme/late@production --onnx -o late
verify late
verify parcels --proof parcels.proof --offline
prove acme/parcels -o parcels.proof
export acme/late@4 --as cyclonedx -o late.cdx.json
reproduce acme/late@4
disclose acme/parcels --field licence -o licence.json
verifier -o verify.html
audit-ledger
trust accept
trust diff trust.json
trust origin trust.json acme
trust pin trust.json
trust show
trust signer alice alice.pub
run acme/late --input parcels.csv --output predictions.csv
serve acme/late@production --port 8000
conform acme/late --provider cuda --gpu

visibility acme/late@4 public
share acme/parcels partner --until 30d
share acme/march partner --evaluate-only 20
unshare acme/parcels partner
grants acme/parcels
alias list acme/late
alias list acme/late --at 2027-01-31
alias remove acme/late@staging
alias require acme/late@production --dataset acme/march --where "f1>=0.8"
alias retrain acme/late@production --dataset acme/parcels
alias set acme/late@4 production --reason "passed the field test"
alias unrequire acme/late@production
revoke acme/parcels@2 --reason "wrong labels" --descendants
erase acme/parcels@2 --descendants --dry-run
prune acme/late --keep 5 --dry-run
audit --asset acme/late@4

queue
usage --organisation acme
env install sklearn
env list
env remove tensorflow
service install --host models.example.org
service remove
backup backups
restore backups --data restored --later old-data
check
check backups
rebuild
upgrade
witness add https://witness.example.org WITNESS_KEY
witness list
witness new-log
witness remove https://witness.example.org
witness run LOG_KEY --port 8090
ledger accept --key-file owner.key --yes
ledger allow WRITER --key-file owner.key --yes
ledger deploy --rpc NODE --key-file owner.key --out trust.json --yes
ledger forbid WRITER --key-file owner.key --yes
ledger key --key-file writer.key
ledger show
ledger transfer NEW_OWNER --key-file owner.key --yes
"""


def examples_of(name: str) -> list[str]:
    """The examples of a command such as `alias set`. For a group, returns the examples of all its subcommands."""
    return [f"polyshare {line}" for line in _EXAMPLES.splitlines() if f"{line} ".startswith(f"{name} ")]


def add_examples(command: click.Command, name: str) -> None:
    """End the help of a command, and of its subcommands, with their examples."""
    examples = examples_of(name)
    title = "Example:" if len(examples) == 1 else "Examples:"
    command.epilog = "\n  ".join([f"\b\n{title}", *examples])  # click doesn't wrap a paragraph that begins with \b
    if isinstance(command, click.Group):
        for inner, subcommand in command.commands.items():
            subcommand.short_help = subcommand.get_short_help_str(limit=200)  # else click cuts the first sentence
            add_examples(subcommand, f"{name} {inner}")
