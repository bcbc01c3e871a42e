"""A job's own Python packages: resolved on this machine, and registered as an input of the job."""

from polyshare.client.packages.register import register_packages
from polyshare.client.packages.resolve import Unresolvable

__all__ = ["Unresolvable", "register_packages"]
