"""The commands `polyshare webhook add`, `list`, `test` and `remove`."""

from __future__ import annotations

import click

from polyshare.cli.output import Output, echo, fields, when, with_json
from polyshare.core.api import WEBHOOK_EVENTS, Webhook


@click.group()
def webhook() -> None:
    """Get a signed HTTP request when an asset that you can read changes."""


@webhook.command()
@click.argument("url")
@click.option("--on", multiple=True, metavar="EVENT,…", help=f"Some of {', '.join(WEBHOOK_EVENTS)}.  [default: all]")
@click.option("--only", metavar="ORG[/NAME]", help="Only these assets and their translations.")
@click.option("--organisation", metavar="ORG", help="Organisation, if you belong to several.")
@with_json
def add(out: Output, url: str, on: tuple[str, ...], only: str | None, organisation: str | None) -> None:
    """Send events to URL, and print the secret of their signatures. Repeat it to enable or renew a webhook."""
    with out.client() as client:
        added = client.add_webhook(url, ",".join(on) if on else None, only=only, organisation=organisation)
    out.answer(added, lambda: _print([added]))
    out.note(f"give the secret to the receiver, then run: polyshare webhook test {added.id}")


@webhook.command("list")
@with_json
def list_(out: Output) -> None:
    """List your webhooks, their failures and expiry dates. Admins see all webhooks of their organisations."""
    with out.client() as client:
        found = client.webhooks()
    out.answer(found, lambda: _print(found.webhooks))


@webhook.command("test")
@click.argument("webhook", metavar="ID")
@with_json
def send_test(out: Output, webhook: str) -> int:
    """Send a test event now. If it arrives, pending events follow; otherwise the exit code is 1."""
    with out.client() as client:
        found = client.test_webhook(webhook)
    out.answer(found, lambda: echo(f"{'delivered' if found.delivered else 'failed'}: {found.detail}"))
    return 0 if found.delivered else 1


@webhook.command()
@click.argument("webhook", metavar="ID")
@with_json
def remove(out: Output, webhook: str) -> None:
    """Delete a webhook with its pending events."""
    with out.client() as client:
        others = client.remove_webhook(webhook)
    out.answer(others, lambda: echo(f"removed {webhook}"))


def _end(hook: Webhook) -> str | None:
    if hook.disabled:
        return None
    if hook.expires is None:
        return "not known yet; its events wait for its creator's next request"
    return f"{when(hook.expires)}; to renew it, its creator adds it again with a newer login or token"


def _print(hooks: list[Webhook]) -> None:
    if not hooks:
        echo("none")
    for hook in hooks:
        if hook is not hooks[0]:
            echo()
        fields(
            [
                ("id", hook.id),
                ("url", hook.url),
                ("on", ",".join(hook.on)),
                ("only", hook.only),
                ("added by", f"{hook.by} in {hook.organisation}"),
                ("last delivery", hook.delivered and when(hook.delivered)),
                ("last failure", hook.failed and f"{when(hook.failed)}: {hook.failure}"),
                ("pending events", hook.pending or None),
                ("dropped events", hook.dropped or None),
                ("ends", _end(hook)),
                ("disabled", hook.disabled and f"{hook.disabled}; add it again to enable it"),
                ("secret", hook.secret),
            ]
        )
