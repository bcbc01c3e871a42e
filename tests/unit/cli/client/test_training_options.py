"""A training's options are the fields of one type, behind the Python API and the command line."""

import inspect

import click
import pytest

from harness.samples.folders import write
from harness.worlds.world import IMAGE
from polyshare.cli.register.model import add_model
from polyshare.client import Client
from polyshare.core import api
from polyshare.core.disk.packs import FEWEST

FIELDS = set(api.TrainingOptions.__struct_fields__)


def test_each_field_is_a_keyword_and_an_option():
    assert inspect.signature(Client.add_model).parameters.keys() >= FIELDS
    assert inspect.signature(Client.trial).parameters.keys() >= FIELDS
    assert {option.name for option in add_model.params if isinstance(option, click.Option)} >= FIELDS - {"arguments"}


def test_none_is_the_default_and_a_wrong_keyword_is_an_error(late, tmp_path):
    with late.server.lock:
        dataset = late.world.dataset().id
    source = write(tmp_path / "code", dict.fromkeys(("train.py", *(f"{at}.py" for at in range(FEWEST))), "pass"))
    unset = dict.fromkeys(("inputs", "parameters", "metadata", "program", "arguments", "progress"))
    with Client() as client:
        model = client.add_model(dataset=dataset, image=IMAGE, source=source, seconds="30min", **unset)
        assert client.document(model.id).request.request["limits"]["wall_seconds"] == 1800
        with pytest.raises(TypeError, match="imag"):
            client.add_model(dataset=dataset, imag=None)
