"""SeaweedFS, the embedded object store, accessible only through S3 with a key.

One process runs master, volume server, filer and S3, and listens only on this machine. To prevent access without an S3
key, internal HTTP ports are closed or require signed tokens, and gRPC ports require a client certificate. S3 keys are
in a file that SeaweedFS reloads on SIGHUP.

The process is `weed mini`, which has no option to write with less than 1% of its disk free. Revocations and erasures
must still write to the journal, so `weed server` runs instead on such a disk. `weed server` takes 2 seconds longer to
start, and 14 seconds longer to stop.
"""

from __future__ import annotations

import contextlib
import json
import os
import shutil
import signal
import subprocess
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from polyshare.core.disk.private_files import sync, write_private
from polyshare.registry.store import Space
from polyshare.stack.folder.keyring import Keyring
from polyshare.stack.folder.layout import Layout, read_json, write_json
from polyshare.stack.seaweedfs.program import find_weed, remember_build
from polyshare.stack.seaweedfs.webhook import PATH
from polyshare.stack.supervision.listening import HOST, answers
from polyshare.stack.supervision.processes import Service, Spawn

REGION = "us-east-1"
BUCKETS = {"blobs": "polyshare-blobs", "journal": "polyshare-journal", "inbox": "polyshare-inbox"}
INBOX_ROLE = "arn:aws:iam::000000000000:role/inbox"
_SERVER_PARTS = ("master", "volume", "filer", "s3")
_PARTS = (*_SERVER_PARTS, "admin")
PORTS = tuple(name for part in _PARTS for name in (f"weed_{part}", f"weed_{part}_grpc"))
_MINI = ("mini", "-admin.ui=false")
_SERVER = ("server", "-s3", "-master.peers=none", "-volume.minFreeSpace=0", "-volume.preStopSeconds=1")
_INDEX = "filerldb2"  # the folder of the filer's LevelDB
_MOST_VOLUMES = 100_000
_MEMORY = "700MiB"  # soft limit of the Go runtime; with 400 MiB, collecting garbage took a fifth of a large upload


def service(layout: Layout, keyring: Keyring, ports: Mapping[str, int], functions_url: str) -> Service:
    """The SeaweedFS service. Writes its configuration files."""
    configure(layout, keyring, functions_url)
    return configured_service(layout, ports)


def configured_service(layout: Layout, ports: Mapping[str, int]) -> Service:
    """The SeaweedFS service with its existing configuration files."""
    keys_changed = 0
    is_mini = True

    def start(spawn: Spawn) -> subprocess.Popen[bytes]:
        nonlocal keys_changed, is_mini
        remove_sockets(ports)
        _recover_index(layout)
        keys_changed = identities_path(layout).stat().st_mtime_ns
        is_mini = not _space(layout).is_tight
        return spawn(command(layout, ports, is_mini=is_mini), environ(layout))

    def look(process: subprocess.Popen[bytes]) -> None:
        nonlocal keys_changed
        if _needs_other_command(_space(layout), is_mini=is_mini):
            process.kill()  # this loses nothing, and the supervisor restarts it
        changed = identities_path(layout).stat().st_mtime_ns
        if changed != keys_changed:
            keys_changed = changed
            process.send_signal(signal.SIGHUP)

    return Service(
        "store",
        start,
        ready=lambda: answers(f"{endpoint(ports)}/healthz"),
        folder=layout.store / "conf",
        stop_seconds=20,
        look=look,
    )


def _space(layout: Layout) -> Space:
    """Returns the disk's total and free space.

    The sizes of files are left out: they take too long for each frequent check.
    """
    disk = shutil.disk_usage(layout.volumes)
    return Space(disk.total, disk.free)


def _needs_other_command(space: Space, *, is_mini: bool) -> bool:
    """Whether the free space calls for a switch between `weed mini` and `weed server`.

    The thresholds of the two directions differ, so that a disk near one threshold causes only one restart.
    """
    if space.is_starved:  # the other command could not start, and this one still serves reads
        return False
    return space.free < space.store_minimum if is_mini else not space.is_tight


def environ(layout: Layout) -> dict[str, str]:
    return {"HOME": str(layout.store / "conf"), "PATH": os.environ.get("PATH", "/usr/bin:/bin"), "GOMEMLIMIT": _MEMORY}


def index_draft(layout: Layout) -> Path:
    return layout.volumes / f"{_INDEX}.new"


def replace_index(layout: Layout) -> None:
    """Replace the index of a stopped store by its complete draft."""
    draft = index_draft(layout)
    for path in (*draft.rglob("*"), draft, layout.volumes):
        sync(path)
    (layout.volumes / _INDEX).rename(draft.with_suffix(".old"))
    _recover_index(layout)


def _recover_index(layout: Layout) -> None:
    """Finish `replace_index`, or discard an unfinished draft."""
    index, draft = layout.volumes / _INDEX, index_draft(layout)
    if draft.exists() and not index.exists():
        draft.rename(index)
        sync(layout.volumes)
    for folder in filter(Path.exists, (draft, draft.with_suffix(".old"))):
        shutil.rmtree(folder)


def endpoint(ports: Mapping[str, int]) -> str:
    return f"http://{HOST}:{ports['weed_s3']}"


def identities_path(layout: Layout) -> Path:
    return layout.store / "conf" / "s3.json"


def command(layout: Layout, ports: Mapping[str, int], *, is_mini: bool = True) -> list[str]:
    """SeaweedFS's command line, without secrets. Raises Misconfigured if SeaweedFS is not installed."""
    listening = [
        flag
        for part in (_PARTS if is_mini else _SERVER_PARTS)
        for flag in (f"-{part}.port={ports[f'weed_{part}']}", f"-{part}.port.grpc={ports[f'weed_{part}_grpc']}")
    ]
    return [
        find_weed(layout),
        "-logtostderr=true",
        *(_MINI if is_mini else _SERVER),
        f"-dir={layout.volumes}",
        f"-ip={HOST}",
        f"-ip.bind={HOST}",
        *listening,
        "-disableHttp",
        "-master.telemetry=false",
        # A resumed master can miss the volumes' first report. Reads then fail for 5 seconds, although /healthz passes.
        "-master.resumeState=false",
        # By default, the free space limits the number of volumes. Writes need a new one while theirs is vacuumed.
        f"-volume.max={_MOST_VOLUMES}",
        "-webdav=false",
        "-s3.port.iceberg=0",
        "-s3.port.lance=0",
        "-s3.autoCreateBucket=false",
        "-s3.iam=false",  # otherwise any key could create more keys
        "-s3.config=s3.json",
        # Relative, because a socket's path is limited to 107 bytes.
        "-s3.localSocket=s3.sock",
        "-filer.localSocket=filer.sock",
    ]


def configure(layout: Layout, keyring: Keyring, functions_url: str) -> None:
    """Write SeaweedFS's configuration files; issued inbox keys stay valid."""
    conf = layout.store / "conf"
    remember_build(layout)
    write_private(conf / "security.toml", _security(keyring))
    write_private(conf / "notification.toml", _notification(keyring, functions_url))
    known: dict[str, Any] = read_json(identities_path(layout)) or {"identities": []}
    root = identity(
        "polyshare", keyring.read("s3_access_key"), keyring.read("s3_secret_key"), "Admin Read Write List Tagging"
    )
    others = [found for found in known["identities"] if found["name"] != root["name"]]
    write_json(identities_path(layout), {**known, "identities": [root, *others]})


def identity(name: str, access_key: str, secret_key: str, actions: str) -> dict[str, Any]:
    """An S3 key and its permissions in SeaweedFS's format, such as `Read:bucket/prefix/*`."""
    credentials = [{"accessKey": access_key, "secretKey": secret_key}]
    return {"name": name, "credentials": credentials, "actions": actions.split()}


def roles(signing_key: str, bucket: str) -> dict[str, Any]:
    """STS configuration for `-s3.iam.config`: the user `polyshare` can assume INBOX_ROLE, which grants only the inbox.

    `signing_key` is base64 of 32 bytes. Keep it secret: it can sign sessions.
    """
    may = [{"Effect": "Allow", "Action": ["s3:*"], "Resource": [f"arn:aws:s3:::{bucket}", f"arn:aws:s3:::{bucket}/*"]}]
    polyshare = {"AWS": INBOX_ROLE.replace("role/inbox", "user/polyshare")}
    trust = [{"Effect": "Allow", "Principal": polyshare, "Action": ["sts:AssumeRole"]}]
    return {
        "sts": {"issuer": "polyshare", "signingKey": signing_key, "tokenDuration": "1h", "maxSessionLength": "12h"},
        "policy": {"defaultEffect": "Deny", "storeType": "memory"},
        "policies": [{"name": "inbox", "document": {"Version": "2012-10-17", "Statement": may}}],
        "roles": [
            {
                "roleName": "inbox",
                "roleArn": INBOX_ROLE,
                "trustPolicy": {"Version": "2012-10-17", "Statement": trust},
                "attachedPolicies": ["inbox"],
            }
        ],
    }


def remove_sockets(ports: Mapping[str, int]) -> None:
    """Remove the sockets that SeaweedFS leaves in /tmp when it is killed."""
    for part in _PARTS:
        with contextlib.suppress(OSError):
            Path(f"/tmp/seaweedfs-{part}-grpc-{ports[f'weed_{part}_grpc']}.sock").unlink()  # noqa: S108


def _security(keyring: Keyring) -> str:
    sections = {
        "jwt.signing": {"key": keyring.read("weed_write")},
        "jwt.signing.read": {"key": keyring.read("weed_read")},
        "jwt.filer_signing": {"key": keyring.read("weed_filer_write")},
        "jwt.filer_signing.read": {"key": keyring.read("weed_filer_read")},
        "grpc": {"ca": str(keyring.path("weed.crt"))},
    }
    pair = {"cert": str(keyring.path("weed.crt")), "key": str(keyring.path("weed.key"))}
    for part in (*_PARTS, "client", "worker", "msg_broker", "msg_agent", "mq"):
        sections[f"grpc.{part}"] = pair
    return "".join(
        f"[{section}]\n" + "".join(f"{name} = {json.dumps(value)}\n" for name, value in values.items())
        for section, values in sections.items()
    )


def _notification(keyring: Keyring, functions_url: str) -> str:
    """Configure the webhook for inbox changes. Delivery is at most once; sweep also lists the inbox."""
    target = functions_url.removesuffix("/{function}") + PATH
    return (
        "[notification.webhook]\nenabled = true\n"
        f"endpoint = {json.dumps(target)}\n"
        f"bearer_token = {json.dumps(keyring.read('event_token'))}\n"
        "timeout_seconds = 5\nmax_retries = 3\nbackoff_seconds = 1\nworkers = 2\n"
        'event_types = ["create", "update"]\n'
        f'path_prefixes = ["/buckets/{BUCKETS["inbox"]}/"]\n'
    )
