"""`polyshare doctor`: checks of a machine or a cluster."""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.stack.doctor.check_job import NoPod
    from polyshare.stack.doctor.cluster_access import EarlierResults, ForwardedServers, deployed_functions
    from polyshare.stack.doctor.cluster_damage import check_in_a_pod
    from polyshare.stack.doctor.diagnosis import Diagnosis, examine_cluster
    from polyshare.stack.doctor.machine import examine
    from polyshare.stack.doctor.preflight.variables import Variables, to_hcl
else:
    __getattr__, __dir__ = import_on_use(__file__)
