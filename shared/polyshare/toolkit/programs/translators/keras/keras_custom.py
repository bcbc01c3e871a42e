"""Takes the custom classes and functions of a Keras model from its training's source. Runs only inside a sandbox."""

from __future__ import annotations

import inspect
from typing import Any

import keras

from polyshare.toolkit.programs.translators.common.harness import Unsupported
from polyshare.toolkit.programs.translators.networks import training_source

_BASE_OPTIONS = {"name", "trainable", "dtype"}  # Keras saves them even if a constructor does not take them


def objects(parts: list[dict[str, Any]], arguments: dict[str, Any] | None) -> dict[str, Any]:
    """Keras's `custom_objects` for the parts of a configuration. Raises Unsupported.

    The first part is the model, and `arguments` are the stated ones of its constructor.
    """
    found = {}
    for name, registered in dict.fromkeys(map(_names_of, filter(_is_custom, parts))):
        defined = training_source.definition(name.rpartition(">")[2])  # after the package of a registered name
        if isinstance(defined, type) and issubclass(defined, keras.Layer):
            _make_loadable(defined, arguments if name == parts[0]["class_name"] else None)
        if defined is not None:
            found[name] = found[registered] = defined
    return found


def _make_loadable(kind: Any, arguments: dict[str, Any] | None) -> None:
    """Let Keras construct a class that was not written to be loaded."""
    parameters = list(inspect.signature(kind.__init__).parameters.values())[1:]
    named = {one.name for one in parameters if one.kind not in (one.VAR_POSITIONAL, one.VAR_KEYWORD)}
    if arguments is None:
        _check_saved_arguments(kind, named - _BASE_OPTIONS)
    takes_any = any(one.kind == one.VAR_KEYWORD for one in parameters)
    dropped = set() if takes_any else _BASE_OPTIONS - named
    original = kind.from_config

    def from_config(config: dict[str, Any]) -> Any:
        kept = {name: value for name, value in config.items() if name not in dropped}
        return original(kept | (arguments or {}))

    if dropped or arguments:
        kind.from_config = staticmethod(from_config)


def _check_saved_arguments(kind: Any, names: set[str]) -> None:
    """Raises Unsupported for a Model with arguments but no get_config: Keras saves their defaults, not their values."""
    if names and issubclass(kind, keras.Model) and kind.get_config is keras.Model.get_config:
        raise Unsupported(
            f"Keras does not save the arguments of the model {kind.__name__} ({', '.join(sorted(names))}): give the "
            'class a method get_config, or if it is the whole model, state "arguments" in signature.json'
        )


def _is_custom(part: dict[str, Any]) -> bool:
    if "module" in part:
        return (part["module"] or "").partition(".")[0] != "keras"
    return not any(hasattr(module, part["class_name"]) for module in (keras, keras.layers))  # in an .h5 file


def _names_of(part: dict[str, Any]) -> tuple[str, str]:
    """The name of a class or function, and the name under which Keras looks it up."""
    if part["class_name"] == "function":
        return str(part["config"]), str(part["config"])
    return part["class_name"], part.get("registered_name") or part["class_name"]
