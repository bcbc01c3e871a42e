"""One suite of the training contract, which each sandbox, each image and a cluster must pass."""

import re
from pathlib import Path

from polyshare.core.domain.job_request import CONTRACT_REVISION

SOURCE = Path(__file__).parent
ROWS = b"a,b\n1,2\n3,4\n"
CHANNELS = {
    "train": {"rows.csv": ROWS},
    "code": {name: (SOURCE / name).read_bytes() for name in ("run.sh", "checks.py")},
}
REQUEST = {"program": "run.sh", "parameters": {"epochs": 3}, "contract": CONTRACT_REVISION}
CHECKS = re.findall(r"^check ([\w-]+)", (SOURCE / "run.sh").read_text(), re.MULTILINE)


def failures(model):
    """The output of each check that did not pass, from the files of the trained model."""
    results = {name: model.get(name, b"did not run") for name in CHECKS}
    return {name: result.decode() for name, result in results.items() if result != b"ok"}
