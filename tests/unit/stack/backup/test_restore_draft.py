"""A restore that is killed at any moment leaves a folder that is recognised, and in which it can run again."""

import itertools
import os
import signal
import sys

import pytest

from polyshare.errors import Conflict, Mismatch
from polyshare.stack.folder.formats import check_format
from polyshare.stack.folder.layout import Layout
from polyshare.stack.folder.restore_draft import drafting, restore_command

pytestmark = pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")

FIRST = {"trust_root.json": "first", "ledger/journal": "first", "caddy/key": "only in the first"}
SECOND = {"trust_root.json": "second", "ledger/journal": "second", "secrets/key": "only in the second"}
CHANGES = ("open", "os.mkdir", "os.rename", "os.remove", "os.rmdir")


@pytest.fixture
def layout(tmp_path):
    return Layout(tmp_path / "my data")


def restore(layout, files):
    with drafting(layout, ["/backup"]) as draft:
        draft.begin()
        for name, text in files.items():
            (draft.layout.data / name).parent.mkdir(exist_ok=True)
            (draft.layout.data / name).write_text(text)
        draft.move_out()


def restore_until(layout, files, last):
    """Kill a restore before this change on the disk. Returns whether it ended earlier."""
    child = os.fork()
    if not child:
        changes = itertools.count(1)

        def count(event, arguments):
            if event in CHANGES and next(changes) == last:
                os.kill(os.getpid(), signal.SIGKILL)

        sys.addaudithook(count)
        try:
            restore(layout, files)
            os._exit(0)
        finally:
            os._exit(1)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    assert code in (0, -signal.SIGKILL)
    return code == 0


def files_in(layout):
    return {str(path.relative_to(layout.data)): path.read_text() for path in layout.data.rglob("*") if path.is_file()}


def leave_unfinished(layout, files):
    with pytest.raises(KeyboardInterrupt), drafting(layout, ["/backup"]) as draft:  # noqa: PT012
        draft.begin()
        for name in files:
            (draft.layout.data / name).parent.mkdir(exist_ok=True)
            (draft.layout.data / name).write_text("left over")
        draft.move_out()
        raise KeyboardInterrupt


@pytest.mark.in_ci("False")
@pytest.mark.slow
@pytest.mark.parametrize("is_repetition", [False, True])
def test_restore_can_be_killed_before_each_change(tmp_path, is_repetition):
    unfinished = 0
    for change in itertools.count(1):
        layout = Layout(tmp_path / str(change))
        if is_repetition:
            leave_unfinished(layout, SECOND)
        if restore_until(layout, FIRST, change):
            break
        if restore_command(layout):
            unfinished += 1
            with pytest.raises(Conflict, match="has not finished"):
                check_format(layout)
            restore(layout, SECOND)
            assert files_in(layout) == SECOND
        elif is_repetition or any(layout.data.glob("*")):
            assert files_in(layout) == FIRST
    assert files_in(layout) == FIRST
    assert restore_command(layout) is None
    assert unfinished > 15


def test_refusal_leaves_the_folder_as_it_was(layout):
    def refuse():
        with pytest.raises(Mismatch), drafting(layout, ["/damaged"]):
            raise Mismatch("the backup is damaged")

    refuse()
    assert not layout.data.exists()
    leave_unfinished(layout, FIRST)
    before = files_in(layout)
    refuse()
    assert files_in(layout) == before


def test_only_one_restore_runs_in_a_folder(layout):
    with drafting(layout, ["/backup"]), pytest.raises(Conflict, match="another restore"):
        restore(layout, FIRST)


def test_repetition_keeps_files_that_are_not_its_own(layout):
    leave_unfinished(layout, FIRST)
    (layout.data / "notes").write_text("mine")
    restore(layout, SECOND)
    assert files_in(layout) == SECOND | {"notes": "mine"}


def test_draft_of_an_earlier_release(layout):
    (layout.data / ".restoring").mkdir(parents=True)
    assert "restore BACKUP" in restore_command(layout)
    layout.trust_root.write_text("of a registry that was started beside the draft")
    assert restore_command(layout) is None
    with pytest.raises(Conflict, match="is not empty"):
        restore(layout, FIRST)
