"""The imports that the commands of forked.py inherit. They import any other module themselves."""

import gc

import rich.progress  # noqa: F401

import polyshare.client
import polyshare.runner.hardware.run
import polyshare.stack.backup.restore
import polyshare.stack.backup.write
import polyshare.stack.doctor.machine
import polyshare.stack.embedded.up
import polyshare.verify  # noqa: F401
from polyshare.cli import polyshare as commands

for name in commands.list_commands(None):
    commands.get_command(None, name)
gc.freeze()  # a collection in a fork would copy all memory
