"""Wraps functions and methods of other libraries, so that the observer sees the calls of a user's training program.

An error in a hook never reaches the program.
"""

from __future__ import annotations

import functools
import inspect
import sys
import threading
from collections.abc import Callable, Mapping
from types import ModuleType
from typing import Any

from polyshare.toolkit.import_hook import after_import
from polyshare.toolkit.observer import failures

After = Callable[[Any], object]  # gets the result of a call
Before = Callable[..., After | None]  # gets its object and its arguments

_hooked: list[tuple[type, str, object]] = []  # each hooked method's class, name and own original, if it had one
_wrappers: set[Callable[..., Any]] = set()


class Scope(threading.local):
    """A group of methods that call each other. Only the outermost call of a thread is watched."""

    is_busy = False
    hides_frames = False  # whether calls that aren't watched must not pass through a wrapper

    def wants(self) -> bool:
        """Whether to watch the call that is about to start."""
        return True

    def __reduce__(self) -> tuple[type, tuple[()]]:
        """Make a scope picklable, because a program can send a watched bound method to another process."""
        return Scope, ()


def on_import(watchers: Mapping[str, Callable[[ModuleType], None]]) -> None:
    """Call each watcher with the module of its name, as soon as that is imported."""

    def watch(module: ModuleType) -> None:
        with failures.noted(f"watching {module.__name__}"):
            watchers[module.__name__](module)

    after_import(watchers, watch)
    for name in watchers.keys() & sys.modules.keys():
        watch(sys.modules[name])


def after(owner: Any, name: str, note: Callable[..., object]) -> None:
    """Call `note` with the result and the arguments of each successful call of a function."""
    original = getattr(owner, name)

    @functools.wraps(original)
    def watched(*args: Any, **kwargs: Any) -> Any:
        result = original(*args, **kwargs)
        try:
            note(result, *args, **kwargs)
        except Exception as error:
            failures.note(f"watching {name}", error)
        return result

    if isinstance(owner, ModuleType):  # so that pickle finds it
        watched.__module__ = owner.__name__
    setattr(owner, name, watched)


def method(owner: type, name: str, before: Before, scope: Scope) -> None:
    """Watch the outermost calls of a method. A function stays a function, so that other tools can wrap it too."""
    original = inspect.getattr_static(owner, name)
    if isinstance(original, _Method) or (inspect.isfunction(original) and original in _wrappers):
        return
    _hooked.append((owner, name, vars(owner).get(name)))
    if inspect.isfunction(original) and not scope.hides_frames:
        setattr(owner, name, _wrapped(original, before, scope))
    else:
        setattr(owner, name, _Method(original, before, scope))


def restore_methods() -> None:
    while _hooked:
        owner, name, original = _hooked.pop()
        if original is None:
            delattr(owner, name)
        else:
            setattr(owner, name, original)


def _wrapped(original: Callable[..., Any], before: Before, scope: Scope) -> Callable[..., Any]:
    @functools.wraps(original)
    def watched(instance: object, /, *args: Any, **kwargs: Any) -> Any:
        if scope.is_busy or not scope.wants():
            return original(instance, *args, **kwargs)
        return _call(before, scope, instance, functools.partial(original, instance), *args, **kwargs)

    _wrappers.add(watched)
    return watched


class _Method:
    """Watches a method as a descriptor, which adds no stack frame to calls that aren't watched.

    A wrapper function would add one, and TorchScript saves those frames in its files.
    """

    __slots__ = ("__dict__", "_before", "_original", "_scope")

    def __init__(self, original: Any, before: Before, scope: Scope) -> None:
        if not inspect.isfunction(original):  # MLflow patches the attributes of scikit-learn's descriptors
            self.__dict__ = getattr(original, "__dict__", {})
        self._original = original
        self._before = before
        self._scope = scope

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        bound = self._original.__get__(instance, owner)
        if self._scope.is_busy or instance is None or not self._scope.wants():
            return bound
        watched = functools.partial(_call, self._before, self._scope, instance, bound)
        watched.__dict__ = {"__wrapped__": bound, "__self__": instance, "__name__": getattr(bound, "__name__", "")}
        return watched

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        """For code that takes the method from the class's dict."""
        return self._original(*args, **kwargs)


def _call(before: Before, scope: Scope, instance: object, bound: Any, /, *args: Any, **kwargs: Any) -> Any:
    was_busy = scope.is_busy
    scope.is_busy = True
    try:
        try:
            finish = before(instance, *args, **kwargs)
        except Exception as error:
            failures.note(f"sampling the inputs of {type(instance).__name__}", error)
            finish = None
        result = bound(*args, **kwargs)
        if finish:
            with failures.noted(f"noting a call of {type(instance).__name__}"):
                finish(result)
        return result
    finally:
        scope.is_busy = was_busy
