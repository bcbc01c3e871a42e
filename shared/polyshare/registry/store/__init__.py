"""The object store.

`s3`, `azure` and `google` are the adapters of the services. `staging` checks the uploads where a service can't, and
`probe` finds out what a service can do.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.store.disk import DISK_IS_FULL, free_bytes
    from polyshare.registry.store.guard import LOOK_SECONDS, Guard
    from polyshare.registry.store.inbox import StoreInbox
    from polyshare.registry.store.inbox_gate import InboxGate
    from polyshare.registry.store.inbox_session import may_upload, may_use
    from polyshare.registry.store.keys import RoleCredentials, StaticCredentials
    from polyshare.registry.store.probe import Service, as_store, probe_store
    from polyshare.registry.store.reserve import Reserve, Space
    from polyshare.registry.store.s3 import S3Store
    from polyshare.registry.store.sign import UrlSigner
    from polyshare.registry.store.vacuum import Vacuum
    from polyshare.registry.store.volumes import Volume, list_volumes
else:
    __getattr__, __dir__ = import_on_use(__file__)
