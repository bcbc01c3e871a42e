"""Finds which values of a training program a PyTorch module needs in order to predict.

This runs in the program's process, after its end. A *draft* is a serialised copy of the module that withholds the
program's variables, because they may hold training data. This module rebuilds the draft with a *stand-in* for each
withheld value, and runs it on made-up inputs.

A stand-in learns the answers to simple questions, such as `X.shape[1]`, `len(names)` or `X.mean(0)`. Any other use of
it ends the run, and the next draft has that value.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence
from types import BuiltinMethodType, MethodType
from typing import Any, NoReturn

import torch

from polyshare.toolkit.observer.watch import session, torch_modules
from polyshare.toolkit.observer.watch.blueprint.draft import BlueprintDraft, Needs, reads_table
from polyshare.toolkit.observer.watch.torch_modules import Called, Undescribed
from polyshare.toolkit.pickles.blueprint import BlueprintBuilder, StandIn, Terms

Probe = tuple[list[torch.Tensor], list[torch.Tensor]]  # inputs, and the module's answers

_MAX_DRAFTS = 300
_MAX_POSITIONS = 8  # that a stand-in answers for; code that asks for more walks through a table
_POSITION = re.compile(r"\[\(?-?\d")
_CHANGING = re.compile(r"tensor\(|array\(| at 0x")  # in a question: an argument that differs between predictions
_ARITHMETIC = ("add", "sub", "mul", "truediv", "floordiv", "mod", "pow", "matmul", "and", "or")
_OTHER_USES = ("iter", "hash", "eq", "lt", "le", "gt", "ge", "str", "repr", "format", "index", "float", "setitem")


class Needed(BaseException):
    """A stand-in is not enough for the value at a path. The program's own handlers must not catch this."""


def sufficient_draft(called: Called, needs: Needs, probes: Sequence[Probe]) -> BlueprintDraft:
    """The first draft that answers like the module. Its first node has the module and its arguments.

    Adds to the paths of `needs`. Raises Undescribed.

    If a module's attribute is needed, its *group* is added too: the same attribute in all modules of that class. So a
    network with many equal layers doesn't need a draft for each layer.
    """
    for _ in range(_MAX_DRAFTS):
        draft = BlueprintDraft(needs)
        path = _lacking(draft, called, probes)
        if not path:
            return draft
        needs.paths |= {path, draft.groups.get(path, path)}
    raise reads_table(path)


def _lacking(draft: BlueprintDraft, called: Called, probes: Sequence[Probe]) -> str:
    """The path of the next value that is needed; empty if there is none."""
    root = draft.call_of(called)
    builder = Prober(draft)
    try:
        module, *template = builder.build(root)
        _handle_like_an_exporter(module)
        for inputs, expected in probes:
            answers = torch_modules.run(module, template, inputs)
            if not torch_modules.are_close(answers, expected):
                raise Undescribed("its answers can't be repeated, as with random numbers or a state between calls")
            builder.is_learning = False  # a new question now depends on the input
    except Needed as needed:
        return str(needed)
    except Exception as error:
        if named := re.search(r"StandIn(\d+)", str(error)):  # compiled code only names the type that it refuses
            return draft.needed_for(int(named[1]))
        raise
    return ""


def _handle_like_an_exporter(module: torch.nn.Module) -> None:
    """Call the methods that an ONNX exporter calls. A class can override them, and read further values in them."""
    module.eval()
    module.state_dict(keep_vars=True)
    list(module.modules())


class Prober(BlueprintBuilder):
    """Builds a draft in the program's own process. Its stand-ins add their answers to the draft."""

    def __init__(self, draft: BlueprintDraft) -> None:
        super().__init__(draft.nodes, {})
        self._draft = draft
        self.is_learning = True

    def _own_value(self, at: int, *_: object) -> Any:
        """The program's own object for a node. Weights are not copied, and stay on their device."""
        return self._draft.values[at]

    _weight = _tensor = _array = _device = _own_value  # type: ignore[assignment]

    def _unused(self, _: int, name: str) -> Any:
        """A placeholder that raises Needed, for a function that the draft omits because it didn't run in the probes.

        The function may be needed all the same, if a cache of the program had its result during these runs.
        """
        return _needing(name)

    def _withheld(self, at: int, answers: Terms) -> Any:
        """A stand-in for the withheld node `at`. Its class is named after the node, so that errors identify it."""
        need = _needing(self._draft.needed_for(at))
        uses = [*_OTHER_USES, *_ARITHMETIC, *(f"r{name}" for name in _ARITHMETIC)]
        members: dict[str, Any] = {f"__{name}__": need for name in uses}
        members["__class__"] = property(need)  # for isinstance
        members["__slots__"] = ()
        kind = type(f"StandIn{at}", (StandIn,), members)
        return kind(functools.partial(self._answer, at, answers))

    def _answer(self, at: int, answers: Terms, question: str, ask: Callable[[Any], Any]) -> Any:
        """Answer a question to the stand-in for node `at`, and record the answer in the draft. Raises Needed.

        `ask` gets the answer from the real value. Python requires a real integer from `len()`, so a length is written
        in full. Any other answer is written only if it is code or already needed, and otherwise becomes a stand-in too.
        """
        if question in answers:
            return self.build(answers[question])
        value = self._draft.values[at]
        if question == ".append" and type(value) is list:  # a history, such as that of the batches
            ask = _ignoring_function
        try:
            if not (self.is_learning and _can_answer(value, question, answers)):
                raise Needed(self._draft.needed_for(at))
            answer = ask(value)
        except AttributeError:  # a stand-in lacks the attribute too
            raise
        except Exception as error:
            raise Needed(self._draft.needed_for(at)) from error
        write = self._draft.whole if question == ".len()" else self._draft.code_or_variable
        answers[question] = write(answer, self._draft.paths[at] + question)
        return self.build(answers[question])


def _needing(path: str) -> Callable[..., NoReturn]:
    def need(*_: object, **__: object) -> NoReturn:
        raise Needed(path)

    return need


def _can_answer(value: Any, question: str, answered: Terms) -> bool:
    if question.startswith(".__") or _CHANGING.search(question):
        return False
    if question.startswith("("):
        return _is_library_method(value)
    return sum(bool(_POSITION.match(one)) for one in answered) < _MAX_POSITIONS


def _is_library_method(value: Any) -> bool:
    """Whether it is a method such as `X.mean`. The program's own functions are written as code instead."""
    if isinstance(value, MethodType):
        is_own = session.is_source(value.__func__.__code__.co_filename)
        return not is_own and not isinstance(value.__self__, torch.nn.Module)
    return isinstance(value, BuiltinMethodType) and value.__module__ is None


def _ignoring_function(_: object) -> Callable[[object], object]:
    return id
