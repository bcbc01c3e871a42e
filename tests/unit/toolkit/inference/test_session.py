import numpy as np
import pytest

from harness.samples.echo_model import pair_model
from polyshare.toolkit.data.report import Refused
from polyshare.toolkit.inference.session import CUDA, ProviderChoice, RunFailed, RuntimeSession


def test_cuda_computes_in_float32_unless_the_user_asks_for_tf32():
    assert ProviderChoice(CUDA, {"device_id": "1"}).all_options() == {"use_tf32": "0", "device_id": "1"}
    assert ProviderChoice(CUDA, {"use_tf32": "1"}).all_options() == {"use_tf32": "1"}
    assert ProviderChoice().all_options() == {}


@pytest.mark.parametrize(
    ("operator", "values", "cause"),
    [
        ("Gather", [2], "no category or token that the model knows"),
        ("Add", [1, 2, 3], "a size that the model doesn't take"),
        ("Expand", [2**40, 2**10, 2], "needs more memory"),
    ],
)
def test_errors_of_onnx_runtime_come_with_their_likely_cause(tmp_path, operator, values, cause):
    session = RuntimeSession(pair_model(tmp_path / "model.onnx", operator), ProviderChoice())
    with pytest.raises(RunFailed, match=f"{cause}.*ONNX Runtime says"):
        session.run(["y"], {"x": np.array(values)})


def test_model_that_fails_on_the_cpu_too_is_refused_with_the_cause(tmp_path):
    # ONNX Runtime first reports the nodes that the provider lacks, and only then builds their kernels.
    model = pair_model(tmp_path / "model.onnx", "Mod", fmod=2)
    with pytest.raises(Refused, match=r"can't run the model on AzureExecutionProvider.*fmod"):
        RuntimeSession(model, ProviderChoice("AzureExecutionProvider"))
