"""uv:tensorflow-gpu and uv:boosting-gpu (7.5 GB), in trainings that have reserved a GPU but get none."""

from dataclasses import replace

import pytest

from harness.paths import CACHE
from polyshare.runner.jobs import contract
from polyshare.runner.sandbox import environment
from polyshare.runner.sandbox.choose import choose_sandbox
from polyshare.runner.sandbox.limits import Limits

pytestmark = pytest.mark.exhaustive

# TensorFlow calls this function before it registers a GPU, and ignores all GPUs if it fails.
LOAD_CUDA = """
import ctypes, tensorflow as tf
library = ctypes.CDLL(tf.sysconfig.get_lib() + "/libtensorflow_framework.so.2")
status = ctypes.c_uint64()
library._ZN3tsl8internal9DsoLoader22TryDlopenCUDALibrariesEv(ctypes.byref(status))
print("loaded:", status.value == 1)  # the representation of absl::OkStatus
"""


def log_of_training(name, folder, program=None):
    prepared = environment.prepare_environment(environment.resolve_environment(f"uv:{name}"), CACHE)
    layout = contract.JobFolders(folder)
    layout.make()
    limits = Limits(gpus=1, memory_bytes=4 << 30, wall_seconds=300)
    run = contract.training(prepared, layout, contract.Invocation(), [], limits, folder / "log")
    if program:
        run = replace(run, command=("python", "-c", program))
    choose_sandbox("uv:").run(run)
    return run.log.read_text()


def test_tensorflow_finds_all_its_cuda_libraries(tmp_path):
    assert "loaded: True" in log_of_training("tensorflow-gpu", tmp_path, LOAD_CUDA)


def test_xgboost_is_built_with_cuda(tmp_path):
    program = "import xgboost; print('CUDA:', xgboost.build_info()['USE_CUDA'])"
    assert "CUDA: True" in log_of_training("boosting-gpu", tmp_path, program)


@pytest.mark.parametrize(("name", "library"), [("tensorflow-gpu", "TensorFlow"), ("boosting-gpu", "XGBoost")])
def test_the_built_in_trainer_never_falls_back_to_the_cpu(name, library, tmp_path):
    assert f"{library} finds no GPU" in log_of_training(name, tmp_path)
