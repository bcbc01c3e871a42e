"""Files from npm packages: downloaded once, checked against a pinned hash, and kept in this Python's environment."""

from __future__ import annotations

import base64
import hashlib
import os
import re
import shutil
import site
import ssl
import sys
import tarfile
import tempfile
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, urlsplit

from polyshare.core.disk.progress import Progress
from polyshare.errors import Unavailable

_MAX_BYTES = 100_000_000


@dataclass(frozen=True, slots=True)
class Package:
    """Some files of an npm package. They are installed in `<prefix>/share/polyshare/<label>-<version>`."""

    label: str
    name: str
    version: str
    integrity: str  # as in npm's lock files
    files: Mapping[str, str]  # paths in the package, by installed name
    mode: int = 0o644

    def find(self) -> Path | None:
        """The folder of the installed files, if all are there."""
        folders = map(self._folder, (sys.prefix, site.getuserbase()))
        return next((one for one in folders if all(os.access(one / name, os.R_OK) for name in self.files)), None)

    def install(self, progress: Progress | None = None, prefix: str | None = None) -> Path:
        """Download the files and return their folder. Raises Unavailable.

        The default prefix is pip's: this Python's environment, or the user's own folder if that is read-only.
        """
        folder = self._folder(prefix or (sys.prefix if os.access(sys.prefix, os.W_OK) else site.getuserbase()))
        try:
            folder.mkdir(parents=True, exist_ok=True)
            with tempfile.TemporaryDirectory(dir=folder) as temporary:
                archive, draft = Path(temporary, "package.tgz"), Path(temporary, "file")
                self._download(archive, progress)
                with tarfile.open(archive) as members:
                    for name, path in self.files.items():
                        packed = members.extractfile(f"package/{path}")
                        assert packed is not None
                        with draft.open("wb") as file:
                            shutil.copyfileobj(packed, file)
                        draft.chmod(self.mode)
                        draft.replace(folder / name)
        except OSError as error:
            raise Unavailable(f"can't install {self.label} in {folder}: {error}") from error
        return folder

    def url(self, environ: Mapping[str, str]) -> str:
        """The URL in the registry that npm is configured for (npm_config_registry, ~/.npmrc); else in npm's own."""
        # Late, because only the first download needs these libraries.
        from packageurl.contrib.purl2url import get_download_url

        public: str = get_download_url(f"pkg:npm/{quote(self.name)}@{self.version}")  # type: ignore[no-untyped-call]
        registry = environ.get("npm_config_registry") or environ.get("NPM_CONFIG_REGISTRY")
        settings = Path(environ.get("npm_config_userconfig") or Path.home() / ".npmrc")
        if not registry and settings.is_file():
            found = re.search(r"^\s*registry\s*=\s*(\S+)", settings.read_text("utf-8"), re.MULTILINE)
            registry = found[1].strip("\"'") if found else None
        return registry.rstrip("/") + urlsplit(public).path if registry else public

    def _folder(self, prefix: str) -> Path:
        return Path(prefix, "share/polyshare", f"{self.label}-{self.version}")

    def _download(self, path: Path, progress: Progress | None) -> None:
        import httpx

        url, timeout = self.url(os.environ), httpx.Timeout(60, connect=10)
        digest, size, trusted = hashlib.sha512(), 0, ssl.create_default_context()
        try:
            with (
                httpx.stream("GET", url, timeout=timeout, follow_redirects=True, verify=trusted) as response,
                path.open("wb") as file,
            ):
                response.raise_for_status()
                if progress:
                    progress.begin(self.label, int(response.headers.get("content-length", 0)))
                for chunk in response.iter_raw():
                    size += len(chunk)
                    if size > _MAX_BYTES:
                        break
                    file.write(chunk)
                    digest.update(chunk)
                    if progress:
                        progress.advance(len(chunk))
        except httpx.HTTPError as error:
            raise Unavailable(
                f"can't download {self.label} from {url}: {error}. If npm uses another registry here, "
                "set npm_config_registry to its URL"
            ) from error
        finally:
            if progress:
                progress.end()
        if f"sha512-{base64.b64encode(digest.digest()).decode()}" != self.integrity:
            raise Unavailable(f"{url} is not {self.label} {self.version}: its SHA-512 differs from the expected one")
