"""Reaches the database, store and ledger of a cluster with the functions' settings, through forwarded ports."""

from __future__ import annotations

from base64 import b64decode
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from urllib.parse import urlsplit

from polyshare.core.transport.kubernetes import SECRETS, KubernetesApi, Object, kind
from polyshare.errors import NotFound, Unavailable
from polyshare.registry.bootstrap import bucket_names, build, open_cloud_store
from polyshare.registry.catalogue import Server, parse_url, servers_of, with_servers
from polyshare.registry.context import Ports
from polyshare.registry.settings import Settings
from polyshare.registry.store import RoleCredentials, S3Store, Service, StaticCredentials, as_store
from polyshare.stack.doctor.forward import reach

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


@dataclass(frozen=True, slots=True)
class ForwardedServers:
    """The servers as this machine reaches them. Raises NotFound, Unavailable."""

    seen: EarlierResults

    @property
    def settings(self) -> Settings:
        """The settings of sweep, which uses all parts except the ledger's key."""
        services = self.seen.services
        for function in ("sweep", *services):
            if function in services:
                return Settings.read(environ(services[function]))
        raise NotFound("no function is deployed, so its address is unknown")

    @property
    def namespace(self) -> str:
        return self.seen.cluster.namespace

    @contextmanager
    def ports(self) -> Iterator[Ports]:
        """Ports with the catalogue, the store and the ledger."""
        with ExitStack() as reached:
            nodes = []
            for url in self.settings.ledger_rpc.split(","):
                with suppress(Unavailable):  # one node is enough
                    nodes.append(reached.enter_context(self.node_url(url)))
            if not nodes:
                raise Unavailable("no node of the ledger is ready: see polyshare doctor --cluster")
            database = reached.enter_context(self.database_url())
            store = as_store(reached.enter_context(self.store()))
            near = replace(self.settings, database=database, ledger_rpc=",".join(nodes), background=False)
            yield reached.enter_context(closing(replace(build(near), store=lambda: store)))

    @contextmanager
    def database_url(self) -> Iterator[str]:
        """Yields a URL at which this machine reaches the database. The URL includes the password."""
        url = parse_url(self.settings.database)
        named = str(url.query.get("password_file") or "")
        password = _secret(self.seen, named).strip() if named else None
        url = url.difference_update_query(["password_file"]).set(password=password)
        with ExitStack() as reached:
            servers, failures = [], []
            for server in servers_of(url):
                host = f"[{server.host}]" if ":" in server.host else server.host
                forwarding = reach(self.seen.cluster, f"postgresql://{host}:{server.port or 5432}")
                try:
                    servers.append(Server(*reached.enter_context(forwarding)))
                except Unavailable as error:  # one server is enough
                    failures.append(error)
            if not servers:
                raise failures[0]
            yield with_servers(url, servers).render_as_string(hide_password=False)

    @contextmanager
    def store(self) -> Iterator[Service]:
        settings = self.settings
        if settings.store_url:  # without a key, the cloud's SDK uses the operator's own identity
            key = _secret(self.seen, settings.store_key_file).strip() if settings.store_key_file else None
            yield open_cloud_store(settings, key)
            return
        files = settings.s3_access_key_file, settings.s3_secret_key_file
        # Functions with an IAM role have no keys: boto3 then uses the operator's own credentials.
        keys = (
            StaticCredentials(*(_secret(self.seen, file).strip() for file in files))
            if all(files)
            else RoleCredentials(settings.s3_region)
        )
        names = bucket_names(settings)
        endpoint = settings.s3_endpoint
        with reach(self.seen.cluster, endpoint) as (host, port):
            is_forwarded = host == _FORWARDED  # its certificate then names another host
            near = f"{urlsplit(endpoint).scheme}://{host}:{port}" if is_forwarded else endpoint
            yield S3Store(endpoint=near, region=settings.s3_region, keys=keys, buckets=names, verify=not is_forwarded)

    @contextmanager
    def node_url(self, url: str) -> Iterator[str]:
        with reach(self.seen.cluster, url) as (host, port):
            yield f"http://{host}:{port}" if host == _FORWARDED else url


def container(service: Object) -> Object:
    containers = service.get("spec", {}).get("template", {}).get("spec", {}).get("containers") or [{}]
    return dict(containers[0])


def environ(service: Object) -> dict[str, str]:
    return {e["name"]: e.get("value", "") for e in container(service).get("env") or ()}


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
