"""Images of uv: environments, built from the environments installed on this machine."""

from __future__ import annotations

from pathlib import Path

from harness.cluster.images import Content
from harness.cluster.world import SITE, Cluster
from harness.paths import CACHE
from polyshare.runner.sandbox import environment


def push(cluster: Cluster, name: str) -> str:
    """Push `<prefix><name>:<digest>` on top of the base image, and return its name."""
    reference = environment.resolve_environment(f"uv:{name}")
    prepared = environment.prepare_environment(reference, CACHE)
    assert prepared.programs is not None
    packages = next(Path(prepared.programs.parent, "venv", "lib").glob("python*")) / "site-packages"
    image = f"{cluster.images}{name}:{environment.digest_of(reference).hex()[:32]}"
    files: dict[str, Content] = {SITE: packages, "/opt/polyshare/programs": prepared.programs}
    files["/usr/local/bin/python"] = "/usr/bin/python3"
    for library in ("libstdc++.so.6", "libgcc_s.so.1"):  # a small base image lacks them
        found = Path("/usr/lib/x86_64-linux-gnu", library)
        files[str(found)] = found.read_bytes()
    cluster.registry.push(image, cluster.base, files, {"Env": ["PYTHONUNBUFFERED=1"]})
    return image
