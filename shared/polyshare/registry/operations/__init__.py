"""The registry's use cases, as plain functions of their ports and their input.

The modules in this folder are what all use cases need. `rule` decides who can read or govern an asset, and every route
looks up assets through `access`. `usable` decides whether a recall forbids an asset's use. `readers` and `withholding`
keep a model from revealing its data to more people. No process caches a row, so a withdrawal applies to the next
request.

Each subfolder has one group of use cases, and pyproject.toml states their order. The names below are those that the
stack needs for backups, repairs and `doctor`.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.operations.deliveries.origins import copy_origins
    from polyshare.registry.operations.earlier.doubtful_imports import DoubtfulImport
    from polyshare.registry.operations.earlier.left_reports import LeftReport
    from polyshare.registry.operations.earlier.translations import undecided_translations
    from polyshare.registry.operations.governance.erasure import finish_erasing, settling_seconds
    from polyshare.registry.operations.governance.exposure import Exposure
    from polyshare.registry.operations.governance.people import copy_decisions
    from polyshare.registry.operations.governance.purges import (
        awaiting_completion,
        awaiting_purge,
        inbox_folders_to_purge,
        jobs_with_data_of,
        mark_completely_erased,
        mark_purged,
    )
    from polyshare.registry.operations.inbox.drops import start_time
    from polyshare.registry.operations.inbox.history import is_ingested_again
    from polyshare.registry.operations.inbox.restored import RestoredDrop, mark_as_ingested
    from polyshare.registry.operations.inbox.sources import MARKER, SINCE, SUCCESS, completed_by, sources
    from polyshare.registry.operations.journal.changes import Change, read_change
    from polyshare.registry.operations.journal.objects import REGISTRATION, is_erased, live_files
    from polyshare.registry.operations.monitoring import BACKUP_MARKER
    from polyshare.registry.operations.recovery.check import CheckTally, Damage, check_registry
    from polyshare.registry.operations.recovery.outdated import (
        MARKS,
        OutdatedDatabase,
        check_database,
        compare_database,
        is_outdated,
    )
    from polyshare.registry.operations.recovery.rebuild import Rebuilt, empty_catalogue, rebuild, rebuild_from
    from polyshare.registry.operations.recovery.suspect_answers import SuspectModel
    from polyshare.registry.operations.recovery.withdrawals import (
        forget_lost_deliveries,
        withdrawals_of_assets,
        withdrawals_of_credentials,
    )
    from polyshare.registry.operations.registration.definitions import environments_in_use, keep_environments_from
    from polyshare.registry.operations.storage.usage import operator_usage
    from polyshare.registry.operations.uploads.blobs import parts_key
    from polyshare.registry.operations.uploads.damage import Blob, mark, pieces, read_damage
else:
    __getattr__, __dir__ = import_on_use(__file__)
