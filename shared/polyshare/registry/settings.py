"""Settings of a function, read once from the environment.

On a platform each setting is a variable POLYSHARE_<NAME>. In the embedded stack POLYSHARE_SETTINGS names a JSON file
with all settings. Secrets are never settings: a setting names the file that contains one.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import MISSING, dataclass, field, fields
from pathlib import Path
from typing import Any

import msgspec

from polyshare.core.domain import decoding
from polyshare.core.domain.sizes import read_bytes
from polyshare.core.domain.store_url import StoreUrl
from polyshare.errors import Misconfigured

# The variable's value is a format's number, so that a value left over from one upgrade doesn't count for the next.
BACKED_UP = "POLYSHARE_BACKED_UP_FORMAT"


@dataclass(frozen=True, slots=True)
class Settings:
    """All settings of a function."""

    database: str  # SQLAlchemy URL: sqlite://…, or postgresql://…?password_file=PATH
    s3_endpoint: str  # URL of an S3 store; not needed with store_url
    functions_url: str  # template with {function}; functions and jobs must be able to reach it
    event_token_file: str  # shared secret that authenticates or signs events between functions
    jwt_issuer: str  # the issuer of users' tokens
    jwks_file: str  # the issuer's public keys; "": read the issuer's discovery document
    oidc_issuer: str = ""  # where people sign in, if it is not jwt_issuer
    oidc_client: str = ""  # client id of the registry there; "": people use polyshare web, and tokens
    oidc_scope: str = "openid"  # scopes that a sign-in requests
    oidc_audience: str = "polyshare"  # audience of the access tokens
    oidc_groups: Mapping[str, Any] = field(default_factory=dict)  # group → {organisation: role}; {}: the claim orgs
    oidc_groups_claim: str = "groups"  # the claim with a user's groups
    broker_url: str = ""  # Knative broker for events; "": post them directly to the functions
    background: bool = False  # whether work can continue after a response; true in the images and polyshare up
    database_pool: int = 4  # PostgreSQL connections per function instance
    s3_access_key_file: str = ""  # "" for both: the role from boto3's credential chain, such as IRSA
    s3_secret_key_file: str = ""  # file with the secret of the access key
    s3_region: str = "us-east-1"  # region of the buckets
    s3_public_endpoint: str = ""  # the address for clients, if different
    s3_folder: str = ""  # where the embedded store keeps its files, which the registry syncs to disk
    s3_sync_url: str = ""  # on a cluster: the container beside SeaweedFS that syncs its files
    bucket_blobs: str = "polyshare-blobs"  # bucket for the files of assets
    bucket_journal: str = "polyshare-journal"  # bucket from which the catalogue can be rebuilt
    bucket_inbox: str = "polyshare-inbox"  # bucket for datasets that users drop
    inbox_role: str = ""  # ARN of the role for inbox credentials
    inbox_seconds: int = 3600  # lifetime of inbox credentials
    sts_endpoint: str = ""  # STS endpoint for inbox credentials; "": AWS
    inbox_url: str = ""  # inbox in another cloud instead of bucket_inbox: gs://BUCKET or az://CONTAINER
    pubsub_account: str = ""  # email of the Google service account whose Pub/Sub pushes are accepted; "": none
    pubsub_audience: str = ""  # audience of their tokens; "": the URL of register_dataset's /notifications
    pubsub_issuer: str = "https://accounts.google.com"  # issuer of their tokens
    ledger_rpc: str = ""  # URLs of interchangeable nodes, comma-separated
    ledger_public_rpc: str = ""  # the URL for clients, if different
    ledger_key_file: str = ""  # file with the ledger's key, only for the function anchor
    ledger_kms_key: str = ""  # instead of the file: ID or ARN of a key in AWS KMS
    trust_root: Mapping[str, Any] = field(default_factory=dict)  # chain_id, registry, definitions
    runner: str = "local"  # "local": a spool folder; "argo": Argo Workflows on a cluster
    runner_spool: str = ""  # the local runner's folder of jobs
    personal_user: str = ""  # the only user whose code can run without namespaces; `up` sets it without --host
    runner_namespace: str = ""  # for jobs; default: the function's own namespace
    runner_api: str = ""  # the cluster's API server; this and the next two default to the function's cluster
    runner_token_file: str = ""  # file with the token of the service account polyshare-runner
    runner_ca_file: str = ""  # certificate authority of the cluster's API server
    runner_instance: str = ""  # the instanceID of Argo's controller, if it has one
    runner_volumes: str = ""  # storage class of the jobs' volumes; "": the cluster's default
    runner_images: str = ""  # prefix of the images of uv: environments, to refuse missing ones at once; "": no check
    gpu_types: Mapping[str, Any] = field(default_factory=dict)  # name → node_selector, tolerations and runtime_class
    registries: str = ""  # image registries on private addresses, comma-separated; http://host:port for plain HTTP
    webhook_destinations: str = "public"  # for webhooks, comma-separated: public, HOST[:PORT], ranges; or none
    public_url: str = ""  # functions_url for clients, if different
    authority_file: str = ""  # certificate of the authority behind public_url, if it is none that clients know
    data: str = ""  # the embedded stack's data folder
    hosts: str = ""  # additional host names of the embedded stack, comma-separated; * for any
    url_seconds: int = 300  # lifetime of a presigned URL
    hung_seconds: int = 900  # after this time, a hanging request can no longer write
    upload_seconds: int = 86_400  # time until an abandoned upload expires
    job_seconds: int = 0  # time limit of jobs that don't ask; 0: an hour, and more for large inputs
    job_limits: Mapping[str, Any] = field(default_factory=dict)  # default limits of trainings: {"cpus": 2, "gpus": 1}
    job_maxima: Mapping[str, Any] = field(default_factory=dict)  # highest limits, named as in job_limits
    organisation_maxima: Mapping[str, Any] = field(default_factory=dict)  # running at a time: {"jobs": 4, "gpus": 2}
    sweep_seconds: float = 2.0  # between two sweeps of the embedded stack
    most_upload_bytes: int = 5 * 1024**4  # largest size of all files of one upload
    quota: str = ""  # the most that an organisation can store, such as 500G; "": no limit
    organisation_quotas: Mapping[str, Any] = field(default_factory=dict)  # instead of quota: {"acme": "2T", "lab": ""}
    request_limit: int = 2000  # requests of one caller in 10 seconds; 0: no limit
    failed_sign_in_limit: int = 100  # failed sign-ins from one address in 10 seconds; 0: no limit
    waiting_limit: int = 10_000  # requests that wait for a change at the same time, in one process
    client_address_header: str = ""  # header in which your proxy names the client's address; "": trust none
    metrics_token_file: str = ""  # file with the token for sweep's /metrics; "": no token with broker_url, else closed
    store_url: str = ""  # instead of the s3_ and bucket_ settings: az://ACCOUNT/NAME or gs://NAME
    store_key_file: str = ""  # for store_url: Azure's account key or Google's JSON key; "": this process's identity

    def __post_init__(self) -> None:
        quotas = {f"ORGANISATION_QUOTAS of {name}": size for name, size in self.organisation_quotas.items()}
        for name, size in {"QUOTA": self.quota, **quotas}.items():
            if size != "" and read_bytes(str(size)) is None:
                raise Misconfigured(f'POLYSHARE_{name} is {size!r}: set a size such as 500G, or "" for no limit')
        if self.waiting_limit < 1:
            raise Misconfigured(f"POLYSHARE_WAITING_LIMIT is {self.waiting_limit}: set a positive number")
        if min(self.request_limit, self.failed_sign_in_limit) < 0:
            raise Misconfigured("POLYSHARE_REQUEST_LIMIT or POLYSHARE_FAILED_SIGN_IN_LIMIT is negative: 0 is no limit")
        if self.store_url and self.s3_endpoint:
            raise Misconfigured("POLYSHARE_STORE_URL and POLYSHARE_S3_ENDPOINT each select a store: set only one")
        if self.store_url:
            StoreUrl.parse(self.store_url)

    def bucket_name(self, purpose: str) -> str:
        """The name of the bucket for the blobs, the journal or the inbox."""
        if self.store_url:
            return f"{StoreUrl.parse(self.store_url).name}-{purpose}"
        return str(getattr(self, f"bucket_{purpose}"))

    @property
    def public_store_endpoint(self) -> str:
        """The address at which clients reach the store."""
        if self.store_url:
            return StoreUrl.parse(self.store_url).endpoint
        return self.s3_public_endpoint or self.s3_endpoint

    def quota_of(self, organisation: str) -> int | None:
        """The most bytes that an organisation can store. None: no limit."""
        return read_bytes(str(self.organisation_quotas.get(organisation, self.quota)))

    @property
    def people_issuer(self) -> str:
        return self.oidc_issuer or self.jwt_issuer

    @property
    def image_registries(self) -> str | None:
        """Registries that resolve image tags for jobs on a cluster. None: the local container engine does."""
        return self.registries if self.runner == "argo" else None

    @classmethod
    def read(cls, environ: Mapping[str, str]) -> Settings:
        """Raises Misconfigured if a setting is missing or wrong."""
        if "POLYSHARE_SETTINGS" in environ:
            path = Path(environ["POLYSHARE_SETTINGS"])
            try:
                values = json.loads(path.read_bytes())
            except (OSError, ValueError) as error:
                raise Misconfigured(
                    f"POLYSHARE_SETTINGS is {path}, which is not a readable JSON file: {error}"
                ) from error
        else:
            prefix = "POLYSHARE_"
            values = {k.removeprefix(prefix).lower(): v for k, v in environ.items() if k.startswith(prefix)}
        if values.get("store_url"):
            values.setdefault("s3_endpoint", "")
        missing = [f.name for f in fields(cls) if f.name not in values and f.default is f.default_factory is MISSING]
        if missing:
            names = ", ".join(f"POLYSHARE_{name.upper()}" for name in missing)
            raise Misconfigured(f"missing settings: {names} (see docs/reference/settings.md)")
        try:
            for name in (f.name for f in fields(cls) if f.type != "str" and isinstance(values.get(f.name), str)):
                with suppress(ValueError):
                    values[name] = json.loads(values[name])
            return decoding.convert(values, cls)
        except msgspec.ValidationError as error:
            problem, _, name = str(error).rstrip("`").partition(" - at `$.")
            raise Misconfigured(f"POLYSHARE_{name.upper()} is {values.get(name)!r}: {problem}") from error
