"""Bodies of HTTP requests and answers. Functions, clients and the OpenAPI document use these types.

Digests are `sha256:<hex>`, other byte strings hexadecimal, times Unix seconds, sizes bytes.
"""

# ruff: noqa: F403
from polyshare.core.api.catalogue import *
from polyshare.core.api.common import *
from polyshare.core.api.complete_job import *
from polyshare.core.api.delivery import *
from polyshare.core.api.evaluate import *
from polyshare.core.api.fetch_asset import *
from polyshare.core.api.govern import *
from polyshare.core.api.hint import *
from polyshare.core.api.page import *
from polyshare.core.api.prove import *
from polyshare.core.api.query_status import *
from polyshare.core.api.register import *
from polyshare.core.api.scorer import *
from polyshare.core.api.storage import *
from polyshare.core.api.translate import *
from polyshare.core.api.webhooks import *
from polyshare.core.domain.assets import Visibility as Visibility
from polyshare.core.domain.row_values import Reveal as Reveal
