"""Isolated processes, and the environments in which they run.

`environment` installs the locked packages of an environment such as `uv:sklearn`. `run` describes a command, and
`choose` selects the strongest `isolation` that the machine allows. `supervision` enforces the command's limits.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.runner.sandbox.choose import TRUST_ALL, choose_sandbox, trusts_all
    from polyshare.runner.sandbox.cuda import (
        OLD_GPU_ADVICE,
        TURING,
        are_all_old,
        is_old_gpu,
        needs_turing,
        old_gpu_problem,
    )
    from polyshare.runner.sandbox.definitions import environment_names, pin_environment
    from polyshare.runner.sandbox.environment import check_pull, digest_of, prepare_environment, resolve_environment
    from polyshare.runner.sandbox.gpus import gpu_cards
    from polyshare.runner.sandbox.image_tags import is_missing
    from polyshare.runner.sandbox.installed import LocalEnvironment, local_environments, remove_environment
    from polyshare.runner.sandbox.isolation.bubblewrap import find_bubblewrap
    from polyshare.runner.sandbox.isolation.cell import CLOSE_NETWORK
    from polyshare.runner.sandbox.isolation.container import Container, probe_engine
    from polyshare.runner.sandbox.isolation.remedy import remedy
    from polyshare.runner.sandbox.limits import Limits
    from polyshare.runner.sandbox.sources import (
        definition_folder,
        find_definition,
        has_unreleased,
        read_definition,
        releases_with,
        shipped_definition,
    )
    from polyshare.runner.sandbox.supervision.scratch import remove_scratch
else:
    __getattr__, __dir__ = import_on_use(__file__)
