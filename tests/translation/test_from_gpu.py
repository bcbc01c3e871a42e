"""Programs of PyTorch that name a GPU translate. In CI, test_models.py covers weights and example inputs."""

import json

import numpy as np
import pytest

from harness.translation import from_gpu
from harness.translation.workshop import Workshop, run
from polyshare.runner.translation import certificate

PROGRAM = """
import sys, torch

def positions(size: int):
    return torch.arange(size, device="cpu")

class Inner(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.device, self.name = torch.device("cpu"), "cpu"
        self.constant = torch.tensor([1.0, 2.0, 3.0])
        self.register_buffer("buffer", torch.rand(3))

    def forward(self, x):
        if x.dim() == 2:
            x = x + torch.ones(x.shape[0], 3, device=self.device)
        return x.to(torch.device(self.name), torch.float64).float().cpu() * self.constant + self.buffer + positions(3)

class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.linear, self.inner = torch.nn.Linear(4, 3), Inner()

    def forward(self, x):
        return self.inner(self.linear(x.to("cpu"))) + torch.zeros(3, device=x.device)

net, x = Net().eval(), torch.ones(2, 4)
{save}
print(net(x).tolist())
"""
PREDICT = """
import sys, numpy, onnxruntime

session = onnxruntime.InferenceSession(sys.argv[1])
outputs = session.run(None, {"x": numpy.ones((2, 4), "float32")})
print(outputs[0].tolist())
"""
SAVES = {
    "exported.pt2": "E = torch.export; E.save(E.export(net, (x,), dynamic_shapes=[{0: E.Dim.AUTO}]), sys.argv[1])",
    "scripted.pt": "torch.jit.script(net).save(sys.argv[1])",
    "traced.pt": "torch.jit.trace(net, x).save(sys.argv[1])",
}


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", SAVES)
def test_devices_in_weights_constants_attributes_and_code(name, tmp_path):
    model, program = tmp_path / "model" / name, tmp_path / "train.py"
    model.parent.mkdir()
    program.write_text(PROGRAM.format(save=SAVES[name]))
    expected = json.loads(run("uv:translator-torch", str(program), str(model)))
    from_gpu.retag(model)
    inputs = [{"name": "x", "dtype": "float32", "shape": [None, 4]}]
    model.with_name("signature.json").write_text(json.dumps({"inputs": inputs}))
    made = Workshop(tmp_path / "w").translate(tmp_path)
    assert certificate.decode_certificate(made.certificate.read_bytes()).verdict.startswith("agrees")
    assert np.allclose(json.loads(run("uv:gate", "-c", PREDICT, str(made.model))), expected, atol=1e-5)
