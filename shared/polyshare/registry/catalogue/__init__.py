"""The catalogue: the registry's database, on SQLite or PostgreSQL.

`tables` defines the schema, and `database` opens transactions. The other modules have the queries that several
operations share. An operation writes any other query itself.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.catalogue.assets import Asset, has_assets, models_in_training
    from polyshare.registry.catalogue.database import SqlCatalogue
    from polyshare.registry.catalogue.engine import make_engine
    from polyshare.registry.catalogue.migrate import check_revision, revision_of, upgrade
    from polyshare.registry.catalogue.network_policy import wait_for_network_policy
    from polyshare.registry.catalogue.position import has_any_comparison, set_compared
    from polyshare.registry.catalogue.tables import REVISION
    from polyshare.registry.catalogue.urls import Server, parse_url, servers_of, with_servers
else:
    __getattr__, __dir__ = import_on_use(__file__)
