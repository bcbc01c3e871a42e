"""The methods that translate models."""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from os import PathLike
from pathlib import Path
from typing import Any, Literal

from polyshare.client.files.notebook import default_progress
from polyshare.client.sdk.topics.session import Session
from polyshare.core import api
from polyshare.core.disk.progress import Progress


class Translation(Session):
    """A translation is a model's ONNX file with its certificate of agreement."""

    def translate(
        self,
        model: str,
        *,
        example: str | PathLike[str] | None = None,
        charset: str | None = None,
        opset: int | None = None,
        dtype: Literal["float32", "float64", "float16", "int8"] | None = None,
        max_loss: float | None = None,
        file: str | None = None,
        signature: Mapping[str, Any] | str | PathLike[str] | None = None,
        own_outputs: bool = False,
        requirements: str | PathLike[str] | None = None,
        allow_revoked: bool = False,
        seconds: int | None = None,
        memory: int | None = None,
        disk: int | None = None,
        progress: Progress | None = None,
    ) -> api.Registered:
        """Queue a model's translation to ONNX, or return the existing one. Use `follow` to wait for it.

        Raises Invalid for an unsupported opset, a `file` that is no model, or `requirements` that can't be resolved.
        Raises Conflict if the model is unfinished or revoked.

        Args:
            model: A reference to a trained or imported model.
            example: Typical rows, texts, images or sounds: a dataset, or a file or folder to register privately, once.
                Default: the model's own dataset. The translation fails if it can't read the example,
                or gives other answers than the example's column `polyshare_answer`.
            charset: The character set of the example, such as `cp1250`, if it isn't Unicode.
            opset: The ONNX opset. Default: the newest that the converter supports.
            dtype: The type of floating-point inputs. Default: the type in which the model computes.
                `float16` and `int8` make a network smaller instead, at a loss that is measured on real rows.
            max_loss: With `float16` or `int8`: fail if the loss exceeds this share, such as 0.01.
            file: The model's file or folder, if the asset has several. Default: `onnx/model.onnx`.
            signature: The model's description, or a JSON file with it, in the form of `signature.json`.
            own_outputs: Give the model's own outputs, even if the program's answers need a further step.
            requirements: A file with packages to load the model with. Default for pickles: those that saved them.
            allow_revoked: Accept a revoked model or example.
            seconds: The time limit of each run. The default limits depend on the model and the machine.
            memory: The memory limit of each run, in bytes.
            disk: The disk limit of each run, in bytes.
        """
        from polyshare.client.registration import translation_example, translation_packages
        from polyshare.runner.jobs import check_signature, load_signature

        if isinstance(signature, str | PathLike):
            signature = load_signature(Path(signature))
        described = dict(signature or {})
        check_signature(described, file)
        progress = progress or default_progress()
        document = self._client.document(model)
        if requirements is None:
            packages = translation_packages.of_pickle(self._connection, document, file, described, progress)
        else:
            packages = translation_packages.of_file(
                self._connection, document, file, described, Path(requirements), progress
            )
        if example is not None and Path(example).exists():
            example = translation_example.register(self._connection, Path(example), progress)
        reference = None if example is None else str(example)
        body = api.Translate(
            model=model,
            example=reference,
            charset=charset,
            opset=opset,
            dtype=dtype,
            max_loss=max_loss,
            file=file,
            packages=packages,
            signature=None if signature is None else described,
            own_outputs=own_outputs,
            allow_revoked=allow_revoked,
            seconds=seconds,
            memory=memory,
            disk=disk,
        )
        return self._endpoint.call("POST", "translate", "/", api.Registered, body, key=secrets.token_hex(16))
