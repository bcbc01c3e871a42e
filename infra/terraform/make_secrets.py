"""Creates the secrets of a deployment, and applies them with kubectl to keep them out of Terraform's state.

`make FOLDER` creates missing secrets, each in a file that only its owner can read, and writes the public values to
FOLDER/public.auto.tfvars.json: genesis, validators, trust root and the issuer's public keys.
`apply FOLDER` creates the namespace and its Secrets in kubectl's current cluster.
`rotate FOLDER issuer|events|store` replaces a key in FOLDER; docs/keys.md has the further steps.
`token FOLDER SUBJECT ORG=ROLE…` signs a token with the issuer key in FOLDER, for trials without an OIDC issuer.
"""

from __future__ import annotations

import argparse
import base64
import json
import re
import secrets
import subprocess
import sys
from pathlib import Path
from typing import Any

from polyshare.core.disk.private_files import write_private
from polyshare.core.domain import rlp
from polyshare.core.domain.trust_root import TrustRoot, Validators
from polyshare.core.events import EventTokens
from polyshare.errors import Conflict, Invalid, PolyshareError
from polyshare.registry.ledger.contract import created_address
from polyshare.registry.ledger.keys import make_key
from polyshare.stack.embedded.issuer import issue
from polyshare.stack.seaweedfs.weed import identity, roles
from polyshare.verify.ledger import artifacts
from polyshare.verify.ledger.record import trust_root_document

VALIDATORS = 4
GAS_LIMIT = 20_000_000  # a full block must be filled well inside its period, or GoQuorum proposes empty ones
LABEL = "app.kubernetes.io/part-of=polyshare"
_FORKS = ("homestead", "eip150", "eip155", "eip158", "byzantium", "constantinople", "petersburg", "istanbul")


def make(folder: Path, namespace: str, chain_id: int, issuer: str, client: str | None = None) -> None:
    """Create missing secrets, and write the files with public values. Raises Conflict."""
    client = _client(folder / "public.auto.tfvars.json", client)
    folder.mkdir(mode=0o700, parents=True, exist_ok=True)
    token = EventTokens.parse(_text(folder / "polyshare-events/token", secrets.token_hex(32))).current
    access = _text(folder / "polyshare-store/access_key", secrets.token_hex(16))
    secret = _text(folder / "polyshare-store/secret_key", secrets.token_hex(32))
    _text(folder / "polyshare-database/password", secrets.token_hex(32))
    identities = {"identities": [_store_identity(access, secret)]}
    _text(folder / "polyshare-store-server/s3.json", json.dumps(identities))
    _text(folder / "polyshare-store-server/iam.json", json.dumps(roles(_signing_key(), "polyshare-inbox")))
    _text(folder / "polyshare-store-server/notification.toml", _notification(namespace, token))
    owner = make_key(folder / "polyshare-ledger-owner/owner_key")
    writer = make_key(folder / "polyshare-ledger-writer/writer_key")
    nodes = [folder / f"polyshare-ledger-nodes/nodekey-{number}" for number in range(VALIDATORS)]
    validators = [make_key(path).address for path in nodes]
    # The owner's first transactions will deploy the contracts, so their addresses can be computed now.
    kinds = {int(kind): created_address(owner.address, 1 + i) for i, kind in enumerate(artifacts.DEFINITIONS)}
    finality = Validators(0, frozenset(validators))
    root = trust_root_document(TrustRoot(chain_id, created_address(owner.address, 0), kinds, finality))
    public = {
        "trust_root": root,
        "ledger": {
            "own": {
                "client": client,
                "genesis": json.dumps(_genesis(chain_id, validators, client)),
                "nodes": [_public(path) for path in nodes],
                "writers": ["0x" + writer.address.hex()],
            }
        },
        "issuer": {"url": issuer, "jwks": json.dumps({"keys": [_issuer_key(folder / "issuer.jwk")]})},
    }
    (folder / "public.auto.tfvars.json").write_text(json.dumps(public, indent=2) + "\n")
    (folder / "trust-root.json").write_text(json.dumps(root, indent=2) + "\n")


def apply(folder: Path, namespace: str) -> None:
    """Create or update the Secrets in the cluster."""
    _kubectl({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    for kept in sorted(path for path in folder.iterdir() if path.is_dir()):
        _kubectl(
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": kept.name, "namespace": namespace, "labels": dict([LABEL.split("=")])},
                "stringData": {path.name: path.read_text().strip() for path in sorted(kept.iterdir())},
            }
        )


def rotate(folder: Path, key: str) -> str:
    """Replace a key, also in the files that repeat it. Returns what the operator does next. Raises Invalid."""
    if not (folder / "public.auto.tfvars.json").exists():
        raise Invalid(f"{folder} has no secrets: pass the folder that `make` wrote")
    return {"issuer": _rotate_issuer, "events": _rotate_events, "store": _rotate_store}[key](folder)


def token(folder: Path, subject: str, roles: list[str], seconds: float) -> str:
    """A token signed with the folder's issuer key. Raises Invalid."""
    issuer = json.loads((folder / "public.auto.tfvars.json").read_bytes())["issuer"]["url"]
    key = json.loads((folder / "issuer.jwk").read_bytes())
    return issue(key, issuer, subject, dict(role.split("=", 1) for role in roles), seconds)


def _rotate_issuer(folder: Path) -> str:
    public_path, key_path = folder / "public.auto.tfvars.json", folder / "issuer.jwk"
    public = json.loads(public_path.read_bytes())
    key_path.unlink(missing_ok=True)
    public["issuer"]["jwks"] = json.dumps({"keys": [_issuer_key(key_path)]})
    public_path.write_text(json.dumps(public, indent=2) + "\n")
    return "the issuer has a new key: run terraform apply, and restart the functions"


def _rotate_events(folder: Path) -> str:
    """One of three steps. Functions that are one step apart accept each other's events."""
    token_path = folder / "polyshare-events/token"
    old = EventTokens.parse(token_path.read_text())
    if old.next:
        new = EventTokens(old.next, previous=old.current)
        step = "step 2 of 3, the new token is used: apply and restart, wait 10 minutes, and run this again"
    elif old.previous:
        new = EventTokens(old.current)
        step = "step 3 of 3, the old token is refused: apply and restart"
    else:
        new = EventTokens(old.current, next=secrets.token_hex(32))
        step = "step 1 of 3, a new token is accepted: apply and restart, and run this again"
    webhook = folder / "polyshare-store-server/notification.toml"
    write_private(webhook, re.sub(r"(?m)^bearer_token = .*", f'bearer_token = "{new.current}"', webhook.read_text()))
    write_private(token_path, new.text() + "\n")
    return step


def _rotate_store(folder: Path) -> str:
    """The key that signs inbox credentials changes too, because the old key could request those."""
    server = folder / "polyshare-store-server"
    identities = json.loads((server / "s3.json").read_bytes())
    sessions = json.loads((server / "iam.json").read_bytes())
    access, secret = secrets.token_hex(16), secrets.token_hex(32)
    own = _store_identity(access, secret)
    others = [found for found in identities["identities"] if found["name"] != own["name"]]
    identities["identities"] = [own, *others]
    sessions["sts"]["signingKey"] = _signing_key()
    write_private(folder / "polyshare-store/access_key", access + "\n")
    write_private(folder / "polyshare-store/secret_key", secret + "\n")
    write_private(server / "s3.json", json.dumps(identities) + "\n")
    write_private(server / "iam.json", json.dumps(sessions) + "\n")
    return "the store has a new key: apply, and restart the store and the functions"


def _store_identity(access_key: str, secret_key: str) -> dict[str, Any]:
    return identity("polyshare", access_key, secret_key, "Admin Read Write List Tagging")


def _signing_key() -> str:
    return base64.b64encode(secrets.token_bytes(32)).decode()


def _client(public: Path, wanted: str | None) -> str:
    """The validators' client. It stays the same, because one client can't read the other's volumes."""
    if not public.exists():
        return wanted or "goquorum"
    used: str = json.loads(public.read_bytes())["ledger"]["own"].get("client", "goquorum")
    if wanted not in (None, used):
        raise Conflict(f"these validators use {used}. If they were never deployed, delete {public} and run this again")
    return used


def _text(path: Path, text: str) -> str:
    """Read a file; if it doesn't exist, create it with `text`."""
    if not path.exists():
        path.parent.mkdir(mode=0o700, exist_ok=True)
        path.touch(mode=0o600)
        path.write_text(text + "\n")
    return path.read_text().strip()


def _kubectl(document: dict[str, Any]) -> None:
    """Apply a manifest from standard input and server-side: no secret is in the command line or in annotations."""
    command = ["kubectl", "apply", "--server-side", "--field-manager=polyshare-secrets", "-f", "-"]
    subprocess.run(command, input=json.dumps(document).encode(), check=True, timeout=60)


def _public(path: Path) -> str:
    from eth_keys.datatypes import PrivateKey

    return PrivateKey(bytes.fromhex(path.read_text().strip())).public_key.to_hex()[2:]


def _issuer_key(path: Path) -> dict[str, Any]:
    """The public part of the issuer's key."""
    from joserfc.jwk import ECKey

    made = ECKey.generate_key("P-256", {"kid": secrets.token_hex(8), "use": "sig", "alg": "ES256"}, private=True)
    key: dict[str, Any] = json.loads(_text(path, json.dumps(made.as_dict(private=True))))
    return {name: value for name, value in key.items() if name != "d"}


def _notification(namespace: str, token: str) -> str:
    """Configuration of SeaweedFS's webhook for inbox changes. sweep finds missed files."""
    return (
        "[notification.webhook]\nenabled = true\n"
        f'endpoint = "http://register-dataset.{namespace}.svc.cluster.local/notifications"\n'
        f'bearer_token = "{token}"\n'
        "timeout_seconds = 10\nmax_retries = 3\nbackoff_seconds = 1\nworkers = 2\n"
        'event_types = ["create", "update"]\npath_prefixes = ["/buckets/polyshare-inbox/"]\n'
    )


def _genesis(chain_id: int, validators: list[bytes], client: str) -> dict[str, Any]:
    """The genesis of a QBFT network with free gas. Berlin is GoQuorum's last fork, and has no base fee."""
    goquorum = {"isQuorum": True, "txnSizeLimit": 128, "transitions": [{"block": 0, "miner.gaslimit": GAS_LIMIT}]}
    extra = rlp.encode([bytes(32), sorted(validators), [], b"", []])  # vanity, validators, vote, round, seals
    return {
        "config": {
            "chainId": chain_id,
            **{f"{fork}Block": 0 for fork in (*_FORKS, "muirGlacier", "berlin")},
            **(goquorum if client == "goquorum" else {}),  # Besu can't read these transitions
            "qbft": {
                "policy": 0,
                "epochlength": 30_000,
                "blockperiodseconds": 1,
                "requesttimeoutseconds": 2,
                "ceil2Nby3Block": 0,
            },
        },
        "nonce": "0x0",
        "timestamp": "0x0",
        "difficulty": "0x1",
        "gasLimit": hex(GAS_LIMIT),
        "mixHash": "0x" + b"ctical byzantine fault tolerance".hex(),  # Istanbul's mark (EIP-650)
        "coinbase": "0x" + "00" * 20,
        "extraData": "0x" + extra.hex(),
        "alloc": {},
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    making, applying, rotating, signing = (commands.add_parser(name) for name in ("make", "apply", "rotate", "token"))
    for command in (making, applying, rotating, signing):
        command.add_argument("folder", type=Path)
    for command in (making, applying):
        command.add_argument("--namespace", default="polyshare")
    making.add_argument("--chain-id", type=int, default=1337)
    making.add_argument("--client", choices=["goquorum", "besu"], help="of the validators; default: goquorum")
    making.add_argument("--issuer", default="https://issuer.polyshare.invalid", help="issuer URL of the tokens")
    rotating.add_argument("key", choices=["issuer", "events", "store"])
    signing.add_argument("subject")
    signing.add_argument("roles", nargs="+", metavar="ORG=ROLE")
    signing.add_argument("--seconds", type=float, default=86_400.0)
    options = parser.parse_args()
    try:
        if options.command == "make":
            make(options.folder, options.namespace, options.chain_id, options.issuer, options.client)
        elif options.command == "apply":
            apply(options.folder, options.namespace)
        elif options.command == "rotate":
            print(rotate(options.folder, options.key))
        else:
            print(token(options.folder, options.subject, options.roles, options.seconds))
    except (PolyshareError, OSError, subprocess.SubprocessError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
