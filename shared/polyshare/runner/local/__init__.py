"""Jobs that a user runs on their own machine: a `trial`, a `repetition` of a training, and the check of a GPU.

They use the sandbox and the folders of the registry's jobs, but they register and upload nothing.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.runner.local.gpu_check import examine_gpus
    from polyshare.runner.local.job import LocalJob
    from polyshare.runner.local.registry import RegistryClient
    from polyshare.runner.local.repetition.reproduce import reproduce
    from polyshare.runner.local.trial import Trial, run_trial
else:
    __getattr__, __dir__ = import_on_use(__file__)
