"""`python -m tools.cluster.images CLUSTER`: pushes stand-ins for the images that a cluster pulls from their makers.

They contain the makers' programs, from build.sh and from `make setup-dev`, on an image with a shell and busybox.
"""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

from harness.cluster.images import Content, ImageRegistry
from harness.paths import BIN, ROOT

_TOOLS = ("cat", "chmod", "chown", "cp", "mkdir", "mv", "rm", "sed")  # called by start.sh of database and ledger
_POSTGRES = "/usr/lib/postgresql/18"
_USERS = b"root:x:0:0::/:/bin/sh\npostgres:x:999:999::/tmp:/bin/sh\nnonroot:x:65532:65532::/tmp:/bin/sh\n"


def push(name: str, files: dict[str, Content], tag: str = "1", **config: object) -> None:
    common: dict[str, Content] = {f"/bin/{tool}": "busybox" for tool in _TOOLS}
    common["/etc/passwd"] = _USERS
    config["Env"] = ["PATH=/usr/local/bin:/usr/bin:/bin"]
    ImageRegistry(os.environ["REGISTRY"]).push(f"{name}:{tag}", "python3:base", common | files, config)


def push_program(name: str, program: Path, *arguments: str, user: str = "") -> None:
    inside = f"/usr/bin/{program.name}"
    push(name, {inside: program.read_bytes()}, Entrypoint=[inside, *arguments], User=user)


def push_controllers(cluster: Path) -> None:
    programs = cluster / "programs"
    for program in programs.glob("knative.dev/*/cmd/**/*"):
        if program.is_file():
            push_program(str(program.relative_to(programs)), program, user="65532")
    argo = programs / "github.com/argoproj/argo-workflows/v4/cmd"
    push_program("argoproj/workflow-controller", argo / "workflow-controller", user="8737")
    push_program("argoproj/argoexec", argo / "argoexec")
    push_program("library/traefik", cluster / "conda/bin/traefik")


def push_servers(cluster: Path) -> None:
    postgres = cluster / "postgresql"
    install = [BIN / "python", ROOT / "requirements/programs.py", postgres, "postgresql"]
    subprocess.run(install, env={**os.environ, "RUNS_AT": _POSTGRES}, check=True, timeout=300)
    locale = "/usr/lib/locale/C.utf8"
    push("test/postgres", {_POSTGRES: postgres, locale: Path(locale)})
    push("test/validator", {"/usr/local/bin/geth": (ROOT / ".make/geth-quorum").read_bytes()})
    push_program("test/seaweedfs", BIN / "weed")
    push_program("test/gateway", cluster / "programs/github.com/caddyserver/caddy/v2/cmd/caddy")


def main(cluster: Path) -> None:
    push_program("pause", Path("/usr/bin/catatonit"), "-P")
    push("library/busybox", {}, tag="1.37")
    push_controllers(cluster)
    push_servers(cluster)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
