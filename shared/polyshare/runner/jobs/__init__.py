"""Jobs: ingests, trainings, translations and evaluations. They run on verified inputs, without network or credentials.

`steps` has the work of one attempt. The runners `local` and `argo` start attempts on one machine and on a cluster.
`contract` defines the folders and variables that a user's program gets, and `launcher` starts that program inside the
sandbox. `row_search` looks for the data's values in the trained model.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.runner.jobs.argo.images import EnvironmentImage
    from polyshare.runner.jobs.argo.queues import INGESTS, QUEUE_LIMITS, SHORT_JOBS, TRAININGS, gpu_queue
    from polyshare.runner.jobs.argo.runner import ArgoRunner
    from polyshare.runner.jobs.idle_gpus import idle_gpu_warnings
    from polyshare.runner.jobs.launcher.file_kinds import is_log_or_table
    from polyshare.runner.jobs.launcher.install import LOCK
    from polyshare.runner.jobs.local import LocalRunner
    from polyshare.runner.jobs.packages import describe_here, unmet_warnings
    from polyshare.runner.jobs.record import RunRecord, dependencies_on
    from polyshare.runner.jobs.requested_signature import check_signature, chooses_translator, laid_over, load_signature
    from polyshare.runner.jobs.sizing import LIMIT_OPTIONS, estimate_limits, fit_limits, useful_cores
else:
    __getattr__, __dir__ = import_on_use(__file__)
