"""Writes to the ledger: deploys the contracts, signs and sends transactions, and manages the keys for that.

`writer` implements the port `Ledger`. On the embedded chain, it also keeps a `journal` of its transactions, and a
signed `log` of the blocks.
"""

from typing import TYPE_CHECKING

from polyshare.toolkit.starting import import_on_use

if TYPE_CHECKING:
    from polyshare.registry.ledger.deploy import DeploymentStep, deploy_contracts, plan_deployment, send_deployment
    from polyshare.registry.ledger.journal import Journal
    from polyshare.registry.ledger.keys import Signer, load_key, make_key
    from polyshare.registry.ledger.log import Standing, Witness, read_secret
    from polyshare.registry.ledger.node_folder import SOCKET, NodeFolder
    from polyshare.registry.ledger.rights import accepting, allowing, read_rights, transferring
    from polyshare.registry.ledger.signing import find_signer
else:
    __getattr__, __dir__ = import_on_use(__file__)
