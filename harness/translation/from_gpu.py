"""Imitates PyTorch's files from a GPU: it writes cuda:0 wherever a file from the CPU names its device."""

import zipfile
from io import BytesIO
from pathlib import Path

_DEVICES = {  # by the suffix of a member
    ".json": (b'"type": "cpu", "index": null', b'"type": "cuda", "index": 0'),
    ".pkl": (b"X\x03\x00\x00\x00cpu", b"X\x06\x00\x00\x00cuda:0"),
    ".py": (b'"cpu"', b'"cuda:0"'),
}


def retag(path: Path) -> None:
    """Change a .pt2 or TorchScript file in place."""
    path.write_bytes(_retagged(path.read_bytes()))


def _retagged(archive: bytes) -> bytes:
    written = BytesIO()
    with zipfile.ZipFile(BytesIO(archive)) as old, zipfile.ZipFile(written, "w") as new:
        for name in old.namelist():
            content = old.read(name)
            if content.startswith(b"PK\x03\x04"):  # the example inputs
                content = _retagged(content)
            elif devices := _DEVICES.get(Path(name).suffix):
                content = content.replace(*devices)
            new.writestr(name, content.replace(b"torch.cpu(", b"torch.cuda("))
    return written.getvalue()
