"""Bodies of HTTP requests and answers. Functions, clients and the OpenAPI document use these types.

Digests are `sha256:<hex>`, other byte strings hexadecimal, times Unix seconds, sizes bytes.
"""

# ruff: noqa: F403
from polyshare.api.catalogue import *
from polyshare.api.common import *
from polyshare.api.complete_job import *
from polyshare.api.delivery import *
from polyshare.api.evaluate import *
from polyshare.api.fetch_asset import *
from polyshare.api.govern import *
from polyshare.api.hint import *
from polyshare.api.page import *
from polyshare.api.prove import *
from polyshare.api.query_status import *
from polyshare.api.register import *
from polyshare.api.scorer import *
from polyshare.api.storage import *
from polyshare.api.translate import *
from polyshare.api.webhooks import *
from polyshare.domain.assets import Visibility as Visibility
from polyshare.domain.row_values import Reveal as Reveal
