"""Loads a skops, joblib or pickle file. Loading runs the file's code, so use a sandbox."""

from __future__ import annotations

import importlib
import warnings
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

from polyshare.toolkit.model_files.formats import Format, format_of
from polyshare.toolkit.pickles import versions
from polyshare.toolkit.programs.translators.common.harness import Unsupported, caveats
from polyshare.toolkit.starting import lasting_imports

Reader = Callable[[Path], tuple[Any, dict[str, Any]]]


def read(path: Path) -> tuple[Any, dict[str, Any]]:
    """The object in a file, and how it was loaded. Raises Unsupported."""
    warnings.filterwarnings("ignore")
    limits = check_versions(path)
    is_skops = format_of(path) is Format.SKOPS
    try:
        if is_skops:
            with lasting_imports():
                import skops.io

            # Trusting these types is safe only in this sandbox. The certificate lists them.
            types = sorted(skops.io.get_untrusted_types(file=path))
            model = skops.io.load(path, trusted=types)
        else:
            import joblib

            model, types = joblib.load(path), ["any: a pickle is a program"]
    except (ImportError, AttributeError, ValueError, TypeError, KeyError) as error:
        raise Unsupported(
            f"{path.name} needs Python code that is not in the file ({error}): use functions of numpy only, or name "
            "the packages that saved it with `polyshare translate --requirements FILE`"
        ) from error
    return model, {"loaded_by": "skops" if is_skops else "joblib", "untrusted_types": types, "limits": limits}


def check_versions(path: Path) -> list[str]:
    """Compare the package versions that saved a file with the installed ones. Returns sentences for the certificate.

    Raises Unsupported if the installed versions are known to misread the file.
    """
    with path.open("rb") as file:
        saved = versions.saved_with(file)
    here = {}
    for name in filter(saved.get, saved):
        with suppress(ImportError), lasting_imports():
            here[name] = importlib.import_module("sklearn" if name == "scikit-learn" else name).__version__
    if other := versions.differing(saved, here, parts=2):
        theirs, ours = (" and ".join(f"{name} {one[name]}" for name in other) for one in (saved, here))
        caveat = (
            f"{path.name} was saved with {theirs}, and {ours} may misread it. The command `polyshare translate` "
            f"installs the saved version, if it has wheels for the registry's Python; or train the model with {ours}"
        )
        if versions.is_misread(saved, other):
            raise Unsupported(caveat)
        caveats[:] = [caveat]
    if other := versions.differing(saved, here):
        return [f"The model was saved with {name} {saved[name]}, but compared with {here[name]}." for name in other]
    if len(here) > 1:
        return [f"The model ran with {' and '.join(map(' '.join, sorted(here.items())))}."]
    return []
