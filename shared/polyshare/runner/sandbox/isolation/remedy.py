"""Works out why this machine refuses bubblewrap, and the commands that change it."""

from __future__ import annotations

from pathlib import Path

from polyshare.runner.sandbox.gpus import text

_INSTALLERS = {"apt-get": "install", "dnf": "install", "zypper": "install", "pacman": "-S"}
# Ubuntu's own profile. It applies to /usr/bin/bwrap only, and what runs in the sandbox gets no capabilities.
_APPARMOR = (
    "sudo apt-get install bubblewrap apparmor-profiles"
    " && sudo install -m 644 /usr/share/apparmor/extra-profiles/bwrap-userns-restrict /etc/apparmor.d/"
    " && sudo apparmor_parser -r /etc/apparmor.d/bwrap-userns-restrict"
)
_CONTAINERS = {
    ".dockerenv": "--security-opt seccomp=unconfined --security-opt apparmor=unconfined"
    " --security-opt systempaths=unconfined",
    "run/.containerenv": "--security-opt unmask=ALL --security-opt label=disable",
}
_RESTRICTION = "kernel.apparmor_restrict_unprivileged_userns"  # a container sees that of its host
_SWITCHES = {"user.max_user_namespaces": 15000, "kernel.unprivileged_userns_clone": 1}  # with values that allow them


def remedy(*, installed: bool, root: Path = Path("/")) -> str:
    """A sentence that ends with commands, or with options for the container that we run in."""

    def setting(name: str) -> str:
        return text(root / "proc/sys" / name.replace(".", "/")).strip()

    container = next((options for marker, options in _CONTAINERS.items() if (root / marker).exists()), "")
    is_restricted = setting(_RESTRICTION) == "1"
    if is_restricted and not container:
        return f"AppArmor restricts user namespaces. To allow them to bubblewrap, run:  {_APPARMOR}"
    if installed and (closed := [f"{name}={value}" for name, value in _SWITCHES.items() if setting(name) == "0"]):
        write = f"printf '%s\\n' {' '.join(closed)} | sudo tee /etc/sysctl.d/60-user-namespaces.conf"
        return f"User namespaces are turned off. To allow them, run:  {write} && sudo sysctl --system"
    if installed and container:
        on_host = f"Run `sudo sysctl {_RESTRICTION}=0` on its host. " if is_restricted else ""
        start = f"Start it as a user other than root, with the options:  {container}"
        return f"This container refuses namespaces. {on_host}{start}"
    for program, verb in _INSTALLERS.items():
        if (root / "usr/bin" / program).exists():
            return f"To install the system's bubblewrap, run:  sudo {program} {verb} bubblewrap"
    return "Install bubblewrap from the system's packages"
