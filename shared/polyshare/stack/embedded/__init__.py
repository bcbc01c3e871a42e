"""Starts, serves and stops a registry on one machine."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.stack.embedded.caddy import SiteAddress
    from polyshare.stack.embedded.choices import has_own_store
    from polyshare.stack.embedded.data_folder import hold_data_folder
    from polyshare.stack.embedded.opened import opened_registry
    from polyshare.stack.embedded.profile import ORGANISATION, ROLE, USER, inviter_token, keep_signers, make_profile
    from polyshare.stack.embedded.rebuild import rebuild_database
    from polyshare.stack.embedded.service import SystemdService, default_data, log_command, remove_service
    from polyshare.stack.embedded.up import Running, run_stack, running_trainings, stop_stack, up_detached
else:
    __getattr__, __dir__ = import_on_use(__file__)
