"""The tests of registry/operations/registration/test_caveats.py on the command line."""

import json

from polyshare import Client
from polyshare.cli import main

WARNING = "TensorFlow in uv:tensorflow runs on the CPU: use --image uv:tensorflow-gpu, or train with --gpus 0"
ADD = ["model", "add", "--dataset", "acme/parcels", "--image", "uv:tensorflow"]


def test_command_line_and_python(late, capsys, caplog):
    assert main([*ADD, "--gpus", "1"]) == 0
    assert WARNING in capsys.readouterr().err
    assert main([*ADD, "--gpus", "1", "--json"]) == 0
    assert WARNING in json.loads(capsys.readouterr().out)["warnings"][0]
    with Client() as client:
        client.add_model(dataset="acme/parcels", image="uv:tensorflow", gpus=1)
    assert WARNING in caplog.text
