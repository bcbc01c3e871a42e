"""ONNX Runtime Web, which runs models in the browser. The server downloads it from npm when it is first needed.

`python -m polyshare.page.runtime [PREFIX]` installs it in advance.
"""

from __future__ import annotations

import gzip
import sys
import threading
from functools import cache
from pathlib import Path

from polyshare.core.transport.npm import Package
from polyshare.errors import Unavailable

PACKAGE = Package(
    "onnxruntime-web",
    "onnxruntime-web",
    "1.31.1",
    "sha512-5GeH+bWQ+HxM10z7erGlsWqryrwMbSvm/1tkIsKTT48g0fI19VXVVC435t4t7VsPdSQeS7NmuZPXrQ73k82URw==",
    {"onnxruntime.mjs": "dist/ort.wasm.bundle.min.mjs", "onnxruntime.wasm": "dist/ort-wasm-simd-threaded.wasm"},
)
_downloading = threading.Lock()


def ensure() -> Path:
    """Return the runtime's folder, and download the runtime first if it is missing.

    Raises Unavailable with a message for visitors, which reveals no URL or path of the server.
    """
    if found := PACKAGE.find():
        return found
    if not _downloading.acquire(blocking=False):  # a stalled download must not occupy all of the server's threads
        raise Unavailable("The server is downloading ONNX Runtime Web. Reload this page in a minute.")
    try:
        return PACKAGE.install()
    except Unavailable as error:
        raise Unavailable(
            f"ONNX Runtime Web is missing: the server could not install the npm package {PACKAGE.name} "
            f"{PACKAGE.version}. To install it or see the cause, run this on the server: python -m {__name__}"
        ) from error
    finally:
        _downloading.release()


@cache
def compressed(name: str) -> bytes:
    """One of the runtime's files, in gzip format. Raises Unavailable."""
    return gzip.compress((ensure() / name).read_bytes(), compresslevel=6)


def main() -> None:
    try:
        print(PACKAGE.install(prefix=sys.argv[1]) if sys.argv[1:] else PACKAGE.find() or PACKAGE.install())
    except Unavailable as failure:
        sys.exit(failure.message)


if __name__ == "__main__":
    main()
