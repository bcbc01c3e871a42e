import subprocess
import sys

OF_EVALUATIONS = "from polyshare.toolkit.inference import Failure, check_parameters, items_of"
HEAVY = "import sys; print(sorted({'numpy', 'pyarrow', 'onnxruntime'} & set(sys.modules)))"


def test_modules_for_the_registry_are_light():
    program = f"from polyshare.toolkit import pickled, reports, rules\n{OF_EVALUATIONS}\n{HEAVY}"
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"
