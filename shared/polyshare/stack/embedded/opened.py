"""Opens an embedded registry's catalogue, store and ledger (its `Ports`) for operator commands such as `backup`."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace

from polyshare.errors import Misconfigured
from polyshare.registry.bootstrap import build
from polyshare.registry.context import Ports
from polyshare.registry.settings import Settings
from polyshare.stack.embedded.data_folder import hold_data_folder, locking_process
from polyshare.stack.embedded.parts import Stack
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import Layout
from polyshare.stack.supervision import listening


@contextmanager
def opened_registry(layout: Layout, say: Callable[[str], None]) -> Iterator[Ports]:
    """Yields the registry's ports.

    If the registry is stopped, its store and its chain run during the block. Raises Misconfigured or Conflict.
    """
    check_format(layout)
    if not layout.trust_root.exists():
        raise Misconfigured(f"there is no registry in {layout.data}: set its folder with --data")
    with ExitStack() as started:
        if locking_process(layout) is None:
            started.enter_context(hold_data_folder(layout))
            stack = Stack(layout, listening.choose_port(listening.functions_port(layout), exactly=False), say=say)
            started.callback(stack.stop)
            stack.start_servers()
        settings = Settings.read({"POLYSHARE_SETTINGS": str(layout.settings)})
        if settings.database == f"sqlite:///{layout.database}" and not layout.database.exists():
            raise Misconfigured(f"the database {layout.database} is missing: restore it with polyshare rebuild")
        yield started.enter_context(closing(build(replace(settings, background=False))))
