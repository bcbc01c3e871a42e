"""Builds the advice, for error messages, on how to add packages to this installation of polyshare.

An extra comes from the same source as this copy of polyshare: on a package index, the name can belong to somebody else.
Installers record the source in direct_url.json (PEP 610).
"""

from __future__ import annotations

import json
import shutil
import sys
from importlib import metadata, util
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import url2pathname

from polyshare.core.advice import shell


def install_extra(extra: str) -> str:
    """Returns the advice to install an extra of polyshare. Put the advice at the end of a message."""
    arguments = _source_with(extra)
    if arguments is None:
        return f"install polyshare with its extra '{extra}', as in docs/install.md"
    return install(*arguments)


def install(*arguments: str) -> str:
    """Returns the advice to run `pip install` for this Python. Put the advice at the end of a message."""
    if util.find_spec("pip") is None:  # uv makes environments without pip
        return "run  " + shell.join(["uv", "pip", "install", "--python", sys.executable, *arguments])
    is_on_path = Path(shutil.which("python") or "") == Path(sys.executable)
    python = "python" if is_on_path else sys.executable
    return "run  " + shell.join([python, "-m", "pip", "install", *arguments])


def _source_with(extra: str) -> list[str] | None:
    """Returns pip's arguments to install the extra from the source of this copy of polyshare.

    Returns None if that source is unknown, or no longer exists.
    """
    try:
        distribution = metadata.distribution("polyshare")
    except metadata.PackageNotFoundError:
        return None
    recorded = distribution.read_text("direct_url.json")
    if recorded is None:  # it came from an index
        return [f"polyshare[{extra}]=={distribution.version}"]

    source = json.loads(recorded)
    url, subdirectory = source["url"], source.get("subdirectory", "")
    if vcs := source.get("vcs_info"):
        url = f"{vcs['vcs']}+{url}@{vcs['commit_id']}"
    if not url.startswith("file:"):
        fragment = f"#subdirectory={subdirectory}" if subdirectory else ""
        return [f"polyshare[{extra}] @ {url}{fragment}"]

    path = _path_of(url) / subdirectory
    if not path.exists():
        return None
    is_editable = source.get("dir_info", {}).get("editable", False)
    return ["--editable", f"{path}[{extra}]"] if is_editable else [f"{path}[{extra}]"]


def _path_of(file_url: str) -> Path:
    parts = urlsplit(file_url)
    server = f"//{parts.netloc}" if parts.netloc else ""  # of a network share on Windows
    return Path(server + url2pathname(parts.path))
