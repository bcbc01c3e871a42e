import pickle
import subprocess
import sys

import pytest

from polyshare.toolkit.data import report
from polyshare.toolkit.inference import Answers

HEAVY = "import sys; print(sorted({'numpy', 'pyarrow', 'onnxruntime'} & set(sys.modules)))"


def test_modules_for_the_registry_are_light():
    program = f"from polyshare.toolkit import evaluation_options, pickled, reports, rules; {HEAVY}"
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"


def test_old_paths_give_the_same_modules():
    import polyshare.data.report

    assert polyshare.data.report is report
    assert report.__spec__.name == "polyshare.toolkit.data.report"
    assert pickle.loads(b"cpolyshare.inference.answers\nAnswers\n.") is Answers
    with pytest.raises(ModuleNotFoundError, match=r"polyshare\.data\.nothing"):
        import polyshare.data.nothing
