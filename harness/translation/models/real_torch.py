"""PyTorch models as their users make them, on real data. The networks are in real_torch_nets.py."""

from __future__ import annotations

import json
import shutil
from pathlib import Path
from typing import Any

from harness.translation.declared import Models
from harness.translation.fresh import save
from harness.translation.models import real_arrays

MODELS = Models("real_torch", "uv:translator-torch", {"real": {}})
add = MODELS.add


def _fitted(
    net: Any, inputs: Any, labels: Any, loss: str = "cross_entropy", steps: int = 60, rate: float = 0.01
) -> Any:
    """Train a network on batches of rows, and switch it to evaluation."""
    import torch

    inputs = inputs if isinstance(inputs, tuple) else (inputs,)
    optimiser = torch.optim.Adam(net.parameters(), rate)
    for step in range(steps):
        rows = torch.arange(step * 64, step * 64 + 64) % len(labels)
        answer = net(*[one[rows] for one in inputs])
        answer = answer[0] if isinstance(answer, tuple) else answer
        error = getattr(torch.nn.functional, loss)(answer, labels[rows])
        optimiser.zero_grad()
        error.backward()
        optimiser.step()
    return net.eval()


def _split(*arrays: Any) -> Any:
    """Known and fresh rows of each array, as tensors."""
    import torch

    torch.manual_seed(0)
    torch.set_num_threads(1)
    return [torch.from_numpy(one) for one in real_arrays.split(*arrays)]


def _digits() -> Any:
    x, y = real_arrays.digits()
    return _split(x[:, None] / 16, y)


def _answers(net: Any, *inputs: Any) -> Any:
    """What the user sees: the output, or a dict of outputs in their order."""
    import torch

    with torch.no_grad():
        found = net(*inputs)
    if isinstance(found, dict):
        found = tuple(found.values())
    if isinstance(found, tuple):
        return {f"output_{number}": one.numpy() for number, one in enumerate(found)}
    return found.numpy()


def _state(folder: Path, net: Any, **inputs: list[Any]) -> None:
    """Save a state dict with its source, and a signature.json with name, dtype and shape of each input."""
    import torch

    from harness.translation.models import real_torch_nets

    torch.save(net.state_dict(), folder / "model" / "model.pt")
    shutil.copy(real_torch_nets.__file__, folder / "model" / "nets.py")
    _describe(folder, {"source": "nets.py", "class": type(net).__name__}, inputs)


def _describe(folder: Path, stated: dict[str, Any], inputs: dict[str, list[Any]]) -> None:
    listed = [
        {"name": name, "dtype": dtype, "shape": shape, **dict(hints)} for name, (dtype, shape, *hints) in inputs.items()
    ]
    (folder / "model" / "signature.json").write_text(json.dumps({**stated, "inputs": listed}))


@add("real")
def torch_raw_cars(folder: Path) -> None:
    """A regression on raw columns: horsepower, weight, displacement; the network scales them itself."""
    from harness.translation.models.real_torch_nets import Scaled

    numbers, _, miles = real_arrays.cars()
    x, fresh, y, _ = _split(numbers, miles)
    net = _fitted(Scaled(x), x, y, "mse_loss")
    _state(folder, net, cars=["float32", [None, 3], ("range", [[46, 230], [1600, 5200], [68, 455]])])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_unscaled_wine(folder: Path) -> None:
    """No scaling at all: numbers from 0.1 to 1,700 in a plain network."""
    import torch

    x, fresh, y, _ = _split(*real_arrays.table("wine"))
    net = torch.nn.Sequential(torch.nn.Linear(13, 32), torch.nn.ReLU(), torch.nn.Linear(32, 3))
    torch.jit.save(torch.jit.script(_fitted(net, x, y)), folder / "model" / "wine.pt")
    _describe(folder, {}, {"wine": ["float32", [None, 13], ("range", [0, 1700])]})
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_residual_digits(folder: Path) -> None:
    from harness.translation.models.real_torch_nets import Residual

    x, fresh, y, _ = _digits()
    net = _fitted(Residual(), x, y)
    _state(folder, net, image=["float32", [None, 1, 8, 8]])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_exported_residual_digits(folder: Path) -> None:
    import torch

    from harness.translation.models.real_torch_nets import Residual

    x, fresh, y, _ = _digits()
    net = _fitted(Residual(), x, y)
    program = torch.export.export(net, (x[:2],), dynamic_shapes=({0: torch.export.Dim("batch")},))
    torch.export.save(program, folder / "model" / "digits.pt2")
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_exported_for_one_row(folder: Path) -> None:
    """Exported without dynamic shapes, as in the first example of PyTorch's documentation."""
    import torch

    from harness.translation.models.real_torch_nets import Residual

    x, fresh, y, _ = _digits()
    net = _fitted(Residual(), x, y)
    torch.export.save(torch.export.export(net, (x[:1],)), folder / "model" / "digits.pt2")
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_traced_unet(folder: Path) -> None:
    """Marks bright pixels. Traced on one image, and used on many."""
    import torch

    from harness.translation.models.real_torch_nets import UNet

    x, fresh, _, _ = _digits()
    net = _fitted(UNet(), x, (x > 0.5).float(), "binary_cross_entropy")
    torch.jit.save(torch.jit.trace(net, x[:1]), folder / "model" / "unet.pt")
    _describe(folder, {}, {"image": ["float32", [None, 1, 8, 8]]})
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_unet_of_any_size(folder: Path) -> None:
    from harness.translation.models.real_torch_nets import UNet

    x, fresh, _, _ = _digits()
    net = _fitted(UNet(), x, (x > 0.5).float(), "binary_cross_entropy")
    _state(folder, net, image=["float32", [None, 1, None, None]])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_whole_module_with_its_source(folder: Path) -> None:
    """torch.save(model), described as the refusal of torch_whole_module advises."""
    import torch

    from harness.translation.models.real_torch_nets import UNet

    x, fresh, _, _ = _digits()
    net = _fitted(UNet(), x, (x > 0.5).float(), "binary_cross_entropy")
    _state(folder, net, image=["float32", [None, 1, 8, 8]])
    torch.save(net, folder / "model" / "model.pt")  # replaces the state dict
    save(folder, fresh.numpy(), _answers(net, fresh))


def _series() -> Any:
    """Windows of 24 days of temperatures, and the day after."""
    heat, _, after = real_arrays.weather(24)
    return _split(heat[..., None], after)


@add("real")
def torch_lstm_weather(folder: Path) -> None:
    from harness.translation.models.real_torch_nets import Forecast

    x, fresh, y, _ = _series()
    net = _fitted(Forecast(), x, y, "mse_loss")
    _state(folder, net, days=["float32", [None, None, 1], ("range", [-5, 40])])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_scripted_lstm_weather(folder: Path) -> None:
    import torch

    from harness.translation.models.real_torch_nets import Forecast

    x, fresh, y, _ = _series()
    net = _fitted(Forecast(), x, y, "mse_loss")
    torch.jit.script(net).save(folder / "model" / "weather.pt")
    _describe(folder, {}, {"days": ["float32", [None, 24, 1]]})
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_gru_seasons(folder: Path) -> None:
    """Windows of any length, with the month as a token: two inputs, two outputs."""
    from harness.translation.models.real_torch_nets import Seasons

    heat, fresh_heat, months, fresh_months, y, _ = _split(*real_arrays.weather(14))
    net = _fitted(Seasons(), (heat, months), y, "mse_loss")
    _state(folder, net, heat=["float32", [None, "days"]], months=["int64", [None, "days"], ("between", [1, 12])])
    shown = {"heat": fresh_heat.numpy(), "months": fresh_months.numpy()}
    save(folder, shown, _answers(net, fresh_heat, fresh_months))


def _messages() -> Any:
    """Messages as characters, padded with 0, and their language. One of the fresh messages is empty."""
    texts, languages = real_arrays.messages("de", "fr", "pl")
    x, fresh, y, labels = _split(real_arrays.characters(texts, 24), languages)
    fresh[1] = 0
    return x, fresh, y, labels


_TOKENS = ["int64", [None, 24], ("between", [0, 127])]


@add("real")
def torch_transformer_messages(folder: Path) -> None:
    """An encoder with a padding mask."""
    from harness.translation.models.real_torch_nets import Encoder

    x, fresh, y, _ = _messages()
    net = _fitted(Encoder(), x, y, steps=20)
    _state(folder, net, tokens=_TOKENS)
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_average_of_padded_messages(folder: Path) -> None:
    """An average over padding, for which PyTorch's transformers give zeros, but only under no_grad."""
    from harness.translation.models.real_torch_nets import Averaging

    x, fresh, y, _ = _messages()
    net = _fitted(Averaging(), x, y, steps=20)
    _state(folder, net, tokens=_TOKENS)
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_packed_lstm_messages(folder: Path) -> None:
    """Packed sequences, so that the LSTM skips the padding; the lengths are an input."""
    from harness.translation.models.real_torch_nets import Packed

    x, fresh, y, _ = _messages()
    lengths, known = (fresh != 0).sum(1).clamp(min=1), (x != 0).sum(1)
    net = _fitted(Packed(), (x, known), y, steps=20)
    _state(folder, net, tokens=_TOKENS, lengths=["int64", [None], ("between", [1, 24])])
    save(folder, {"tokens": fresh.numpy(), "lengths": lengths.numpy()}, _answers(net, fresh, lengths))


@add("real")
def torch_exported_transformer_messages(folder: Path) -> None:
    import torch

    from harness.translation.models.real_torch_nets import Encoder

    x, fresh, y, _ = _messages()
    net = _fitted(Encoder(), x, y, steps=20)
    program = torch.export.export(net, (x[:2],), dynamic_shapes=({0: torch.export.Dim("batch")},))
    torch.export.save(program, folder / "model" / "messages.pt2")
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_convolutions_over_messages(folder: Path) -> None:
    from safetensors.torch import save_file

    from harness.translation.models import real_torch_nets

    x, fresh, y, _ = _messages()
    net = _fitted(real_torch_nets.TextCnn(), x, y, steps=20)
    save_file(net.state_dict(), folder / "model" / "model.safetensors")
    shutil.copy(real_torch_nets.__file__, folder / "model" / "nets.py")
    _describe(folder, {"source": "nets.py", "class": "TextCnn"}, {"tokens": _TOKENS})
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_variational_autoencoder(folder: Path) -> None:
    """Draws random numbers only while training."""
    from harness.translation.models.real_torch_nets import Variational

    x, fresh, _, _ = _digits()
    x, fresh = x.flatten(1), fresh.flatten(1)
    net = _fitted(Variational(), x, x, "mse_loss")
    _state(folder, net, pixels=["float32", [None, 64], ("range", [0, 1])])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real")
def torch_siamese_digits(folder: Path) -> None:
    from harness.translation.models.real_torch_nets import Siamese

    x, fresh, y, _ = _digits()
    same = (y == y.roll(1)).float()
    net = _fitted(Siamese(), (x, x.roll(1, 0)), same, "binary_cross_entropy")
    other = fresh.roll(1, 0)
    _state(folder, net, left=["float32", [None, 1, 8, 8]], right=["float32", [None, 1, 8, 8]])
    save(folder, {"left": fresh.numpy(), "right": other.numpy()}, _answers(net, fresh, other))


@add("real")
def torch_detector(folder: Path) -> None:
    """Boxes, scores and classes of the most likely places, as a dict."""
    from harness.translation.models.real_torch_nets import Classes, Detector

    x, fresh, y, _ = _digits()
    net = Detector()
    _fitted(Classes(net), x, y)
    _state(folder, net.eval(), image=["float32", [None, 1, 8, 8], ("range", [0, 1])])
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real", refused="before its quantisation")
def torch_quantised_digits(folder: Path) -> None:
    """Quantised after training, with PyTorch's own tools."""
    import torch

    from harness.translation.models.real_torch_nets import Quantisable

    x, fresh, y, _ = _digits()
    net = _fitted(Quantisable(), x.flatten(1), y)
    net.qconfig = torch.ao.quantization.get_default_qconfig("fbgemm")
    prepared = torch.ao.quantization.prepare(net)
    prepared(x.flatten(1))
    made = torch.ao.quantization.convert(prepared)
    torch.jit.script(made).save(folder / "model" / "model.pt")
    _describe(folder, {}, {"pixels": ["float32", [None, 64], ("range", [0, 1])]})
    save(folder, fresh.flatten(1).numpy(), _answers(made, fresh.flatten(1)))


@add("real")
def torch_entities_and_numbers(folder: Path) -> None:
    """Categories as embeddings next to numbers, like fastai's tabular models."""
    from harness.translation.models.real_torch_nets import Tabular

    numbers, fresh, codes, fresh_codes, y, _ = _split(*real_arrays.cars())
    net = _fitted(Tabular(), (codes, numbers), y, "mse_loss")
    _state(folder, net, codes=["int64", [None, 2], ("columns", [[0, 1, 2], [3, 4, 5, 6, 8]])],
           numbers=["float32", [None, 3], ("range", [[46, 230], [1600, 5200], [68, 455]])])  # fmt: skip
    save(folder, {"codes": fresh_codes.numpy(), "numbers": fresh.numpy()}, _answers(net, fresh_codes, fresh))


@add("real")
def torch_scripted_branch(folder: Path) -> None:
    """A model that scales its input if need be; torch.jit.script keeps the branch."""
    import torch

    from harness.translation.models.real_torch_nets import Branching

    x, fresh, y, _ = _split(*real_arrays.table("cancer"))
    net = _fitted(Branching(), x, y)
    torch.jit.script(net).save(folder / "model" / "model.pt")
    _describe(folder, {}, {"measures": ["float32", [None, 30], ("range", [0, 2500])]})
    save(folder, fresh.numpy(), _answers(net, fresh))


@add("real", refused="torch.where")
def torch_branch_in_python(folder: Path) -> None:
    from harness.translation.models.real_torch_nets import Branching

    x, _, y, _ = _split(*real_arrays.table("cancer"))
    _state(folder, _fitted(Branching(), x, y), measures=["float32", [None, 30], ("range", [0, 2500])])


@add("real", refused="a pickle's code is not run: describe the model in signature.json")
def torch_whole_module(folder: Path) -> None:
    """torch.save(model), whose pickle is code."""
    import torch

    from harness.translation.models.real_torch_nets import UNet

    torch.save(UNet(), folder / "model" / "model.pt")
    _describe(folder, {}, {"image": ["float32", [None, 1, 8, 8]]})


if __name__ == "__main__":
    MODELS.main()
