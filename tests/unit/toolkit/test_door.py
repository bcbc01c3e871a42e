import subprocess
import sys

HEAVY = "import sys; print(sorted({'numpy', 'pyarrow', 'onnxruntime'} & set(sys.modules)))"


def test_modules_for_the_registry_are_light():
    program = f"from polyshare.toolkit import evaluation_options, pickled, reports, rules; {HEAVY}"
    assert subprocess.check_output([sys.executable, "-c", program], text=True) == "[]\n"
