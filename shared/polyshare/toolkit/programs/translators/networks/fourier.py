"""Writes a network's Fourier transforms as products with a matrix of waves.

ONNX has the operators STFT and DFT. But ONNX Runtime has neither on a GPU, and on a CPU they are slower than a product,
and imprecise unless the length is a power of 2. The file has only one period of a wave; the runtime expands it once.

A spectrum is [..., frequencies, 2], with the real and the imaginary parts.
"""

from __future__ import annotations

import numpy as np
import onnx
from onnx import helper, numpy_helper

from polyshare.toolkit.programs.onnx_files.graph_builder import GraphBuilder
from polyshare.toolkit.programs.onnx_files.onnx_graph import graphs

SOUND_SIZES = [16_000, 8_000, 12_345]  # lengths to test for an audio input; a frame has hundreds of samples
_LONGEST = 4096  # samples of a frame. The waves need memory by the square of that
_OPERATORS = ("STFT", "DFT", "RFFT")  # tf2onnx leaves RFFT, and the operators that read its result
_PARTS = {"Real": 0, "Imag": 1}


def replace_transforms(model: onnx.ModelProto) -> bool:
    """Replace the model's Fourier transforms in place. Returns whether it had any."""
    if not any(node.op_type in _OPERATORS for inner in graphs(model.graph) for node in inner.node):
        return False
    for inner in graphs(model.graph):
        _replace_in(inner, _constants(model.graph) | _constants(inner))
    return True


def _replace_in(graph: onnx.GraphProto, constants: dict[str, onnx.TensorProto]) -> None:
    nodes = []
    spectra = set()
    for node in graph.node:
        build = _Nodes(node, constants)
        if node.op_type == "Identity" and node.input[0] in spectra:
            spectra.update(node.output)
        elif node.op_type in _OPERATORS:
            spectra.update(node.output)
            build.transform()
        elif node.op_type in ("ComplexAbs", *_PARTS) and node.input[0] in spectra:
            build.part()
        nodes += build.nodes or [node]
        graph.initializer.extend(build.constants)
    kept = [value for value in graph.value_info if value.name not in spectra]
    del graph.node[:], graph.value_info[:]
    graph.node.extend(nodes)
    graph.value_info.extend(kept)


def _constants(graph: onnx.GraphProto) -> dict[str, onnx.TensorProto]:
    found = {tensor.name: tensor for tensor in graph.initializer}
    for node in graph.node:
        if node.op_type == "Constant":
            value = helper.get_attribute_value(node.attribute[0])
            is_tensor = isinstance(value, onnx.TensorProto)
            found[node.output[0]] = value if is_tensor else numpy_helper.from_array(np.array(value))
    return found


class _Nodes(GraphBuilder):
    """The replacement of one node."""

    def __init__(self, node: onnx.NodeProto, constants: dict[str, onnx.TensorProto]) -> None:
        super().__init__("float32", {}, prefix=f"{node.output[0]}/")
        self._node = node
        self._numbers = constants

    def transform(self) -> None:
        node = self._node
        is_onesided = any(one.name == "onesided" and one.i for one in node.attribute)
        length = self._number(3 if node.op_type == "STFT" else 1)
        is_short = 0 < length <= _LONGEST
        if node.op_type == "RFFT":
            spectrum = self._of_frames(node.input[0], length) if is_short else self._of_long_frames()
        elif node.op_type == "STFT" and is_short and is_onesided and self._number(1):
            spectrum = self._of_signal(length, step=self._number(1))
        else:
            spectrum = self._in_float64()
        self.node("Identity", spectrum, called=node.output[0])

    def part(self) -> None:
        """Replace a node that takes the magnitude, the real part or the imaginary part of a spectrum."""
        spectrum, result = self._node.input[0], self._node.output[0]
        if self._node.op_type in _PARTS:
            self.node("Gather", spectrum, self.constant(_PARTS[self._node.op_type]), axis=-1, called=result)
            return
        power = self.node("ReduceSum", self.node("Mul", spectrum, spectrum), self.constant([-1]), keepdims=0)
        self.node("Sqrt", power, called=result)

    def _number(self, position: int) -> int:
        """The value of the node's input at this position; 0 if it is absent or not constant."""
        name = next(iter(self._node.input[position:]), "")
        return int(numpy_helper.to_array(self._numbers[name]).item()) if name in self._numbers else 0

    def _of_frames(self, frames: str, length: int) -> str:
        """The spectrum of frames, which are first cut to `length`. TensorFlow has padded shorter frames already."""
        cut = self.node("Slice", frames, self.constant([0]), self.constant([length]), self.constant([-1]))
        waves = (self.node("Transpose", wave) for wave in self._waves(length, frames))
        return self._stacked([self.node("MatMul", cut, wave) for wave in waves])

    def _of_long_frames(self) -> str:
        frames, length = self._node.input
        signal = self.node("Unsqueeze", self.cast(frames, "float64"), self.constant([-1]))
        spectrum = self.node("DFT", signal, self.node("Squeeze", length), axis=-2, onesided=1)
        return self.node("CastLike", spectrum, frames)

    def _of_signal(self, length: int, step: int) -> str:
        """The short-time spectrum of a signal, by a convolution whose stride `step` also cuts it into frames."""
        signal, _, window = self._node.input[:3]
        channel = self.shaped(signal, 0, 1, -1)
        parts = []
        for wave in self._waves(length, signal):
            kernel = self.shaped(self.node("Mul", wave, window) if window else wave, -1, 1, length)
            by_frequency = self.node("Conv", channel, kernel, strides=[step], kernel_shape=[length])
            parts.append(self.node("Transpose", by_frequency, perm=[0, 2, 1]))
        return self._stacked(parts)

    def _in_float64(self) -> str:
        node = self._node
        numbers = (0, 2) if node.op_type == "STFT" else (0,)
        inputs = [self.cast(name, "float64") if name and at in numbers else name for at, name in enumerate(node.input)]
        attributes = {one.name: helper.get_attribute_value(one) for one in node.attribute}
        return self.node("CastLike", self.node(node.op_type, *inputs, **attributes), node.input[0])

    def _waves(self, length: int, like: str) -> list[str]:
        """The real and the imaginary factors [frequencies, samples], in the type of another value."""
        samples = np.arange(length)
        frequencies = samples[: length // 2 + 1, np.newaxis]
        turns = self.node("Mul", self.constant(frequencies), self.constant(samples))
        phases = self.node("Mod", turns, self.constant(length))
        period = np.exp(-2j * np.pi * samples / length)
        tables = (self.node("CastLike", self.constant(part), like) for part in (period.real, period.imag))
        return [self.node("Gather", table, phases) for table in tables]

    def _stacked(self, parts: list[str]) -> str:
        return self.node("Concat", *(self.node("Unsqueeze", part, self.constant([-1])) for part in parts), axis=-1)
