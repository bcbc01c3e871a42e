"""Reaches the database, store and ledger of a cluster with the functions' settings, through forwarded ports."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from urllib.parse import urlsplit

import sqlalchemy as sa

from polyshare.bootstrap import build
from polyshare.context import Ports
from polyshare.errors import NotFound, Unavailable
from polyshare.jobs.argo.kubernetes import SECRETS, KubernetesApi, Object, kind
from polyshare.ports import Bucket
from polyshare.settings import Settings
from polyshare.stack.doctor.forward import reach
from polyshare.store.keys import RoleCredentials, StaticCredentials
from polyshare.store.s3 import S3Store

_SERVICES = kind("serving.knative.dev/v1", "services")
_FORWARDED = "127.0.0.1"


@dataclass
class EarlierResults:
    """Results of earlier checks that later checks use."""

    cluster: KubernetesApi
    services: dict[str, Object] = field(default_factory=dict)  # function → Knative Service
    pods: list[Object] = field(default_factory=list)


def deployed_functions(cluster: KubernetesApi) -> dict[str, Object]:
    """The Knative Services, by function."""
    targets = ((environ(service).get("FUNCTION_TARGET"), service) for service in cluster.list(_SERVICES))
    return {target: service for target, service in targets if target}


@contextmanager
def cluster_ports(seen: EarlierResults) -> Iterator[Ports]:
    """Ports with the catalogue, the store and the ledger. Raises NotFound, Unavailable."""
    settings = settings_of(seen)
    with ExitStack() as reached:
        nodes = []
        for url in settings.ledger_rpc.split(","):
            with suppress(Unavailable):  # one node is enough
                nodes.append(reached.enter_context(node_url(seen, url)))
        if not nodes:
            raise Unavailable("no node of the ledger is ready: see polyshare doctor --cluster")
        database, store = reached.enter_context(database_url(seen)), reached.enter_context(reached_store(seen))
        near = replace(settings, database=database, ledger_rpc=",".join(nodes), background=False)
        yield reached.enter_context(closing(replace(build(near), store=lambda: store)))


@contextmanager
def database_url(seen: EarlierResults) -> Iterator[str]:
    """With the password."""
    url = sa.make_url(settings_of(seen).database)
    named = str(url.query.get("password_file") or "")
    password = _secret(seen, named).strip() if named else None
    with reach(seen.cluster, f"postgresql://{url.host}:{url.port or 5432}") as (host, port):
        near = url.difference_update_query(["password_file"]).set(host=host, port=port, password=password)
        yield near.render_as_string(hide_password=False)


@contextmanager
def reached_store(seen: EarlierResults) -> Iterator[S3Store]:
    settings = settings_of(seen)
    files = settings.s3_access_key_file, settings.s3_secret_key_file
    # Functions with an IAM role have no keys: boto3 then uses the operator's own credentials.
    keys = (
        StaticCredentials(*(_secret(seen, file).strip() for file in files))
        if all(files)
        else RoleCredentials(settings.s3_region)
    )
    names = {bucket: getattr(settings, f"bucket_{bucket}") for bucket in Bucket}
    with reach(seen.cluster, settings.s3_endpoint) as (host, port):
        is_forwarded = host == _FORWARDED  # its certificate then names another host
        endpoint = f"{urlsplit(settings.s3_endpoint).scheme}://{host}:{port}" if is_forwarded else settings.s3_endpoint
        yield S3Store(endpoint=endpoint, region=settings.s3_region, keys=keys, buckets=names, verify=not is_forwarded)


@contextmanager
def node_url(seen: EarlierResults, url: str) -> Iterator[str]:
    with reach(seen.cluster, url) as (host, port):
        yield f"http://{host}:{port}" if host == _FORWARDED else url


def container(service: Object) -> Object:
    containers = service.get("spec", {}).get("template", {}).get("spec", {}).get("containers") or [{}]
    return dict(containers[0])


def environ(service: Object) -> dict[str, str]:
    return {e["name"]: e.get("value", "") for e in container(service).get("env") or ()}


def settings_of(seen: EarlierResults) -> Settings:
    """The settings of sweep, which uses all parts except the ledger's key."""
    for function in ("sweep", *seen.services):
        if function in seen.services:
            return Settings.read(environ(seen.services[function]))
    raise NotFound("no function is deployed, so its address is unknown")


def _secret(seen: EarlierResults, path: str) -> str:
    """The content of a file that a function mounts from a Secret. Raises NotFound."""
    for service in seen.services.values():
        volumes = {v["name"]: v for v in service["spec"]["template"]["spec"].get("volumes") or ()}
        for mount in container(service).get("volumeMounts") or ():
            source = volumes.get(mount["name"], {}).get("secret")
            at = PurePosixPath(mount["mountPath"])
            if source is None or at not in PurePosixPath(path).parents:
                continue
            file = str(PurePosixPath(path).relative_to(at))
            key = next((item["key"] for item in source.get("items") or () if item["path"] == file), file)
            secret = seen.cluster.get(SECRETS, source["secretName"]) or {}
            if key in (secret.get("data") or {}):
                return b64decode(secret["data"][key]).decode()
            raise NotFound(f"{path} comes from the Secret {source['secretName']}, which has no {key} or does not exist")
    raise NotFound(f"no function mounts a Secret that has {path}")
