"""`polyshare service`: the registry as a service of systemd, which starts with the machine.

For root, this installs a system service with its own user and data folder. For other users, it installs a user service.
"""

from __future__ import annotations

import os
import pwd
import shlex
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from polyshare.errors import Misconfigured
from polyshare.stack.embedded import caddy
from polyshare.stack.embedded.caddy import SiteAddress
from polyshare.stack.folder.layout import Layout
from polyshare.stack.folder.restore_draft import check_no_draft

_NAME, _USER = "polyshare.service", "polyshare"


@dataclass(frozen=True, slots=True)
class SystemdService:
    """A registry that systemd starts. Raises Conflict if a restore into its folder has not finished."""

    layout: Layout
    port: int | None = None
    address: SiteAddress | None = None

    def __post_init__(self) -> None:
        check_no_draft(self.layout)

    def command(self) -> str:
        """The command that runs the registry."""
        command = [str(Path(sys.executable).with_name("polyshare")), "up", "--data", str(self.layout.data)]
        if self.port is not None:
            command += ["--port", str(self.port)]
        if self.address is not None:
            command += ["--host", self.address.host, "--https-port", str(self.address.port)]
            command += ["--certificate", self.address.certificate]
        return shlex.join(command)

    def unit(self) -> str:
        """The unit file."""
        lines = [
            "[Unit]",
            "Description=polyshare, a registry of datasets and models",
            "Wants=network-online.target",
            "After=network-online.target",
            "",
            "[Service]",
            "EnvironmentFile=-/etc/polyshare.env",
            f"ExecStart={self.command()}",
            "Restart=on-failure",
            "RestartSec=5",
            "TimeoutStopSec=150",
            "KillMode=mixed",  # the registry stops its processes in order
            "Delegate=yes",  # limits the memory of each job
            "DelegateSubgroup=registry",
        ]
        if _is_root():
            lines += [f"User={_USER}", f'Environment="HOME={self.layout.data}"']
            # After a restore or a rebuild by root, files belong to root. Those of podman's images have other owners.
            restored = ["chown", "-R", "--from=root", f"{_USER}:", str(self.layout.data)]
            lines.append(f"ExecStartPre=+{shlex.join(restored)}")
            if self.address is not None and self.address.port < 1024:
                # A copy that only this user can run has the right to open these ports.
                own = str(self.layout.data / "bin/caddy")
                copy = ["install", "-D", "-o", _USER, "-m", "500", caddy.find(), own]
                for command in (copy, ["setcap", "cap_net_bind_service=ep", own]):
                    lines.append(f"ExecStartPre=-+{shlex.join(command)}")
        return "\n".join(
            [
                *(line.replace("%", "%%") for line in lines),
                "",
                "[Install]",
                f"WantedBy={'multi-user' if _is_root() else 'default'}.target",
                "",
            ]
        )

    def install(self) -> Path:
        """Install and start it, also after each start of the machine. Raises Misconfigured."""
        try:
            _systemctl("show-environment")
        except Misconfigured as error:
            advice = f"Without systemd, run: {self.command()} --detach"
            raise Misconfigured(f"nothing was installed, because systemd doesn't answer. {advice}") from error
        if _is_root():
            _make_user(self.layout.data)
        path = _path()
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(self.unit())
        _systemctl("daemon-reload")
        _systemctl("enable", _NAME)
        _systemctl("restart", _NAME)
        if not _is_root():
            _run("loginctl", "enable-linger")  # it also runs while the user is logged out
        return path


def remove_service() -> bool:
    """Stop and remove the service; the data stay. False if there is none."""
    if not _path().exists():
        return False
    _systemctl("disable", "--now", _NAME)
    _path().unlink()
    _systemctl("daemon-reload")
    return True


def default_data(data: str | None) -> Layout:
    return Layout(Path("/var/lib/polyshare")) if data is None and _is_root() else Layout.find(data)


def log_command() -> str:
    """The command that shows the service's log."""
    return "journalctl -u polyshare" if _is_root() else "journalctl --user -u polyshare"


def _make_user(data: Path) -> None:
    """Creates the service's user and data folder. Raises Misconfigured if that user can't run this installation."""
    try:
        pwd.getpwnam(_USER)
    except KeyError:
        _run("useradd", "--system", "--home-dir", str(data), "--shell", "/usr/sbin/nologin", _USER)
    data.mkdir(parents=True, exist_ok=True, mode=0o700)
    try:
        _run(
            "setpriv",
            f"--reuid={_USER}",
            f"--regid={_USER}",
            "--clear-groups",
            sys.executable,
            "-c",
            "import polyshare",
        )
    except Misconfigured as error:
        raise Misconfigured(
            f"the user {_USER} can't run {sys.executable}: install polyshare where everybody can read it, such as /opt"
        ) from error


def _path() -> Path:
    if _is_root():
        return Path("/etc/systemd/system") / _NAME
    return Path(os.environ.get("XDG_CONFIG_HOME") or Path.home() / ".config") / "systemd/user" / _NAME


def _systemctl(*arguments: str) -> None:
    scope = [] if _is_root() else ["--user"]
    _run("systemctl", *scope, *arguments)


def _run(*command: str) -> None:
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    except FileNotFoundError as error:
        raise Misconfigured(f"this machine has no {command[0]}") from error
    if done.returncode != 0:
        first, *more = done.stderr.strip()[-1000:].split("\n")
        raise Misconfigured(f"{shlex.join(command)}: {first}", *more)


def _is_root() -> bool:
    return os.geteuid() == 0
