"""Loads a JAX model: Python source with a function of parameters and inputs, and a file of parameters.

signature.json has `model` (the source), `function` (default "apply"), `parameters` (.npz or .safetensors; default the
only one), `inputs` (name, dtype and shape of each, in the function's order), and optionally `outputs` (name and role of
each) and `classes`. Slashes in the names of parameters nest them; without slashes, dots do.

With `source`, a file of the training's source, `model` names the parameters instead; they can be Flax's .msgpack too.
Then `class` and `arguments` can name a module of Flax instead of a function.
"""

from __future__ import annotations

import importlib.util
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import jax
import jax.numpy as jnp
import numpy as np
import safetensors.numpy

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import training_source

DTYPES = ("float16", "float32", "float64", "int8", "int16", "int32", "uint8", "bool")
HINTS = ("range", "between", "columns", "categories")
ROLES = ("label", "scores", "values")


def inputs_of(stated: dict[str, Any]) -> list[dict[str, Any]]:
    """The inputs from signature.json. Raises Unsupported saying what to add."""
    inputs = stated.get("inputs") or []
    if not inputs:
        raise Unsupported(
            'the inputs of a JAX function are unknown: list its "inputs" in signature.json, with name, dtype and shape'
        )
    found = []
    for one in inputs:
        name, dtype, shape = one.get("name"), one.get("dtype"), one.get("shape")
        if not name or dtype not in DTYPES or not shape:
            raise Unsupported(
                f"the input {str(name)[:100]!r} in signature.json needs a name, a dtype ({', '.join(DTYPES)}) and a "
                "shape that begins with the batch (null)"
            )
        found.append(
            {"name": name, "dtype": dtype, "shape": shape, **{hint: one[hint] for hint in HINTS if hint in one}}
        )
    return found


def load(folder: Path, file: str, settings: dict[str, Any]) -> Callable[..., dict[str, Any]]:
    """The model as a function from its inputs, in order, to its outputs by name. Runs the model's source."""
    if settings["double"]:
        jax.config.update("jax_enable_x64", True)
    if settings["source"] and not file.endswith(".py"):
        function, parameters = _of_training(settings), _read(folder / file)
    else:
        function, parameters = _of_file(folder, file, settings), _parameters(folder, settings["parameters"])

    def model(*inputs: Any) -> dict[str, Any]:
        return _named(function(parameters, *inputs), settings["outputs"])

    return model


def _of_training(settings: dict[str, Any]) -> Any:
    name = settings["class"] or settings["function"]
    found = training_source.has(settings["source"]) and training_source.definition(name, settings["source"])
    if not callable(found):
        raise Unsupported(f"the training's source has no {name!r} in {settings['source']}: correct the signature")
    if not settings["class"]:
        return found
    module = found(**settings["arguments"])
    return lambda saved, *inputs: module.apply(saved if "params" in saved else {"params": saved}, *inputs)


def _of_file(folder: Path, file: str, settings: dict[str, Any]) -> Any:
    sys.path.insert(0, str((folder / file).parent))
    spec = importlib.util.spec_from_file_location("model_source", folder / file)
    if spec is None or spec.loader is None:
        raise Unsupported(
            f'"model" in signature.json names {file}: name the Python source of the model, such as model.py'
        )
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    function = getattr(module, settings["function"], None)
    if not callable(function):
        raise Unsupported(
            f'{file} has no function {settings["function"]!r}: name the model\'s in signature.json as "function"'
        )
    return function


def settings_of(stated: dict[str, Any], inputs: list[dict[str, Any]]) -> dict[str, Any]:
    """The settings in the model's description that both translate.py and predict.py need."""
    outputs = [
        {"name": str(one.get("name") or ""), "role": one.get("role") if one.get("role") in ROLES else "values"}
        for one in stated.get("outputs") or []
    ]
    return {
        "function": str(stated.get("function") or "apply"),
        "source": str(stated.get("source") or ""),
        "class": str(stated.get("class") or ""),
        "arguments": stated.get("arguments") or {},
        "parameters": str(stated.get("parameters") or ""),
        "outputs": outputs,
        "double": any(one["dtype"] == "float64" for one in inputs),
    }


def _parameters(folder: Path, name: str) -> dict[str, Any]:
    files = sorted(path for path in folder.rglob("*") if path.suffix in (".npz", ".safetensors"))
    if name:
        files = [path for path in files if str(path.relative_to(folder)) == name]
    if len(files) != 1:
        raise Unsupported(
            f"there {'are several files' if files else 'is no file'} of parameters (.npz or .safetensors): name one in "
            'signature.json as "parameters"'
        )
    return _read(files[0])


def _read(path: Path) -> dict[str, Any]:
    if path.suffix == ".msgpack":
        from flax import serialization

        return dict(jax.tree.map(jnp.asarray, serialization.msgpack_restore(path.read_bytes())))
    if path.suffix == ".npz":
        with np.load(path, allow_pickle=False) as arrays:
            flat = {key: arrays[key] for key in arrays.files}
    else:
        flat = safetensors.numpy.load_file(path)
    separator = "/" if any("/" in key for key in flat) else "."
    nested: dict[str, Any] = {}
    for key, array in sorted(flat.items()):
        *parents, last = key.split(separator)
        place = nested
        for part in parents:
            place = place.setdefault(part, {})
        place[last] = jnp.asarray(array)
    return nested


def _named(result: Any, stated: list[dict[str, str]]) -> dict[str, Any]:
    """Outputs by name: from the function's own dict, else from the description, else "output"."""
    if isinstance(result, dict):
        return {str(key): result[key] for key in sorted(result)}
    results = list(result) if isinstance(result, tuple | list) else [result]
    if stated and len(stated) != len(results):
        raise Unsupported(f"signature.json lists {len(stated)} outputs, but the function returns {len(results)}")
    names = [one["name"] for one in stated]
    if not names:
        names = ["output"] if len(results) == 1 else [f"output_{i}" for i in range(len(results))]
    return dict(zip(names, results, strict=True))
