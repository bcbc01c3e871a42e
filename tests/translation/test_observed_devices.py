"""The observer describes a network that was trained on a GPU. PyTorch's device `lazy` stands in for the GPU."""

import json

import pytest

from harness.translation.workshop import run

pytestmark = pytest.mark.slow

PROGRAM = """
import json, os, sys, time
os.environ.update(SM_MODULE_DIR=sys.argv[1], SM_MODEL_DIR=sys.argv[1] + "/unused")
file = sys.argv[1] + "/net.pt"
from polyshare.toolkit import observer
observer.start(sys.argv[1])
import torch, torch._lazy.ts_backend
torch._lazy.ts_backend.init()
time.sleep(0.02)  # the clock of files is coarse
net, x = torch.nn.Sequential(torch.nn.Linear(2, 3)), torch.rand(8, 2)
{steps}
observer.session._complete()
(model,) = observer.session.notes.models
observer.session.at_end.clear()
precisions = [torch._C._get_fp32_precision_getter("cuda", name) for name in ("matmul", "conv", "rnn")]
print(json.dumps(dict(problem=model.problem, answered=len(model.answered), precisions=precisions)))
"""
WEIGHTS = "torch.save(net.cpu().state_dict(), file)"


def observe(folder, *steps):
    program = folder / "train.py"
    program.write_text(PROGRAM.format(steps="\n".join(steps)))
    return json.loads(run("uv:torch", str(program), str(folder)))


@pytest.mark.parametrize("save", [WEIGHTS, "torch.jit.trace(net.cpu(), x).save(file)"], ids=["weights", "traced"])
def test_network_that_moves_to_the_cpu_before_it_is_saved(tmp_path, save):
    observed = observe(tmp_path, "net.eval().to('lazy')(x.to('lazy'))", save)
    assert (observed["problem"], observed["answered"]) == ("", 1)


def test_live_answers_are_not_rounded_to_tf32(tmp_path):
    observed = observe(tmp_path, "torch.backends.fp32_precision = 'tf32'", "net(x)", WEIGHTS)
    assert "tf32" not in observed["precisions"]
