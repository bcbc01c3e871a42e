"""Checks that two conversions of a model have the same canonical form, inside the gate's environment.
`again.py PROGRAMS CANDIDATE.onnx MODEL.onnx`
"""

from __future__ import annotations

import sys
from pathlib import Path


def main() -> None:
    sys.path.insert(0, sys.argv[1])
    from admit import admit
    from canonical import canonical
    from onnx import ModelProto
    from weights import Weights

    weights, again = Weights(), Path(sys.argv[2]).with_name("again.onnx")
    weights.save(ModelProto.FromString(canonical(admit(Path(sys.argv[2]), weights))), again)
    assert again.read_bytes() == Path(sys.argv[3]).read_bytes(), "another conversion gives other bytes"


if __name__ == "__main__":
    main()
