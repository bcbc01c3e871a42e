"""The command `polyshare serve`, which serves a model over HTTP, on this machine or as a Knative Service."""

from __future__ import annotations

import logging
import os
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import urlsplit

import click

from polyshare.cli.options import pairs
from polyshare.cli.output import Output, echo, with_json
from polyshare.cli.serving.follow import Follow, configure_logs, given, refuse_given, with_follow
from polyshare.cli.units import max_age_option
from polyshare.errors import Misconfigured

if TYPE_CHECKING:
    from polyshare.client.serving import Copy, Model, RuntimeOptions

_ON_A_CLUSTER = ("max_age", "interval", "fall_back", "allow_revoked", "provider", "options", "allow_cpu", "threads")
_LOCAL_REGISTRY = (
    "pods can't reach a registry at a local address or a forwarded port:"
    " log in at an address that they can reach (docs/serving.md#on-kubernetes)"
)


@click.command()
@click.argument("model")
@click.option("--host", default="127.0.0.1", show_default=True, help='The address to listen on; "" means all.')
@click.option("--port", type=click.IntRange(0, 65535), default=8000, show_default=True, help="0 chooses a free port.")
@click.option("--without-token", is_flag=True, help="Serve other machines even if POLYSHARE_SERVE_TOKEN is not set.")
@max_age_option
@with_follow
@click.option(
    "--folder",
    type=click.Path(file_okay=False, path_type=Path),
    help="Where to keep the verified copies.  [default: below ~/.local/state/polyshare]",
)
@click.option(
    "--provider", default="cpu", show_default=True, help="Execution provider: cpu, openvino, cuda or migraphx."
)
@click.option("--option", "options", multiple=True, metavar="KEY=VALUE", help="Provider option, such as device_id=1.")
@click.option("--allow-cpu", is_flag=True, help="Run nodes that the provider does not support on the CPU.")
@click.option("--threads", type=click.IntRange(1, 1024), help="Threads for one prediction.  [default: all cores]")
@click.option("--knative", "image", metavar="IMAGE", help="Only print a Knative Service that runs this command.")
@click.option("--apply", is_flag=True, help="Create or update that Service instead, wait for it, and print its URL.")
@click.option("--namespace", metavar="NAME", help="The namespace for --apply.  [default: the kubeconfig's]")
@click.option("--node-selector", multiple=True, metavar="KEY=VALUE", help="A label that the Service's nodes must have.")
@click.option("--toleration", multiple=True, metavar="KEY[=VALUE][:EFFECT]", help="A taint that the Service tolerates.")
@with_json
def serve(
    out: Output,
    model: str,
    host: str,
    port: int,
    without_token: bool,
    max_age: int | None,
    follow: Follow,
    folder: Path | None,
    provider: str,
    options: tuple[str, ...],
    allow_cpu: bool,
    threads: int | None,
    image: str | None,
    apply: bool,
    namespace: str | None,
    node_selector: tuple[str, ...],
    toleration: tuple[str, ...],
) -> None:
    """Serve a model's predictions over HTTP.

    The server verifies each version, switches when the alias moves, and stops using a version that is revoked.
    MODEL can also be a folder from `polyshare fetch --onnx` or a delivery, which need no registry.

    If POLYSHARE_SERVE_TOKEN is set, callers must send it as a bearer token. Another --host than loopback needs it.
    """
    if not apply:
        refuse_given(("namespace",), "needs --apply")
    if image is not None:
        labels = pairs(node_selector, "--node-selector", str)
        objects = _knative_objects(model, image, follow, labels, toleration, apply=apply)
        if apply:
            _apply_service(out, objects, namespace)
        else:
            _print_service(out, objects)
        return
    refuse_given(("apply", "node_selector", "toleration"), "needs --knative IMAGE")
    from polyshare.client.serving import RuntimeOptions, is_folder, reserve_port, run_server

    configure_logs(out)
    settings = {name: str(value) for name, value in pairs(options, "--option").items()}
    hardware = RuntimeOptions(provider, settings, allow_cpu, threads)
    token = os.environ.get("POLYSHARE_SERVE_TOKEN", "").strip()
    with reserve_port(host, port, only_loopback=not (token or without_token)) as listener:
        if is_folder(model):
            current = _of_folder(Path(model), follow, hardware)
        else:
            current = _follow(model, max_age, follow, hardware, folder)
        run_server(listener, current, token)


def _of_folder(folder: Path, follow: Follow, hardware: RuntimeOptions) -> Callable[[], Model]:
    from polyshare.cli.use.trust_root import chosen
    from polyshare.client.serving import from_folder

    refuse_given(("max_age", "interval", "fall_back", "folder"), "needs a reference: a folder is not followed")
    model = from_folder(folder, chosen(follow.trust), follow.policy(None), hardware)
    logging.getLogger("polyshare").warning("using %s; a folder follows no alias, and obeys no recall", model.version)
    return lambda: model


def _follow(
    ref: str, max_age: int | None, follow: Follow, hardware: RuntimeOptions, folder: Path | None
) -> Callable[[], Model]:
    """Load the first version, and follow the reference in a thread. Returns a function that gets the current model."""
    from polyshare.client.serving import CopyStore, Follower
    from polyshare.core.disk.state_folder import state_folder

    registry = follow.registry(max_age, onnx=True)
    store = CopyStore.below(folder or state_folder() / "serve", registry.describe(ref))
    follower = Follower(registry, ref, store, partial(_tried, hardware=hardware), fall_back=follow.fall_back)
    follower.start(follow.interval)
    threading.Thread(target=follow.run, args=(follower, registry, ref), name="follower", daemon=True).start()
    return follower.current


def _tried(copy: Copy, hardware: RuntimeOptions) -> Model:
    from polyshare.client.serving import Model

    model = Model(copy, hardware)
    model.try_once()
    return model


def _knative_objects(
    ref: str, image: str, follow: Follow, labels: dict[str, str], tolerations: tuple[str, ...], *, apply: bool
) -> list[dict[str, Any]]:
    from polyshare.client.serving import knative_objects
    from polyshare.core.transport.tls import LOCAL

    profile = follow.profile()
    if LOCAL.fullmatch(urlsplit(profile.url).hostname or ""):
        if apply:
            raise Misconfigured(_LOCAL_REGISTRY)
        echo(f"warning: {_LOCAL_REGISTRY}", err=True)
    return knative_objects(ref, image, profile, _options_on_a_cluster(), labels, tolerations)


def _apply_service(out: Output, objects: list[dict[str, Any]], namespace: str | None) -> None:
    from polyshare.client.serving import apply_rollout

    config_map, service = objects
    with out.steps() as say:
        ready = apply_rollout(config_map, service, namespace or None, say)
    out.answer(ready, lambda: echo(ready.url))


def _print_service(out: Output, objects: list[dict[str, Any]]) -> None:
    import yaml

    def print_yaml() -> None:
        for line in yaml.safe_dump_all(objects, sort_keys=False).splitlines():
            echo(line)

    out.answer({"apiVersion": "v1", "kind": "List", "items": objects}, print_yaml)


def _options_on_a_cluster() -> list[str]:
    """The user's options that also apply in a container."""
    words = []
    for option in given(_ON_A_CLUSTER):
        typed = click.get_current_context().params[str(option.name)]
        for value in typed if option.multiple else [typed]:
            words.append(option.opts[0] if value is True else f"{option.opts[0]}={value}")
    return words
