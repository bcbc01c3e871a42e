"""A follower waits behind the gateway and Knative, while the functions come and go."""

import time

from harness.clients.fleet import watcher
from harness.cluster.world import kubectl, wait
from tests.infra.platform.deployment import NAMESPACE, kill, pods

PROVE = "serving.knative.dev/service=prove"


def test_a_waiting_follower_learns_of_a_move_and_of_a_recall(user, figures):
    name, link = f"rules-{int(time.time())}", user.home / "followed"

    def seconds_until_it_has(version):
        started = time.monotonic()
        wait(lambda: ((link / "version").read_text() if link.exists() else None) == version, 120)
        return time.monotonic() - started

    for version in "12":
        (user.home / "version").write_text(version)
        asset = user.json("dataset", "add", "version", "--name", name)["id"]
        wait(lambda asset=asset: user.status(asset).get("anchored"), 120)
    user.polyshare("alias", "set", f"acme/{name}@1", "production")

    with watcher(user.environ, f"acme/{name}@production", link):
        seconds_until_it_has("1")
        time.sleep(90)  # longer than Knative keeps a function that has no requests
        user.polyshare("alias", "set", f"acme/{name}@2", "production")
        figures.add("an alias moves, until a waiting follower has the version, s", f"{seconds_until_it_has('2'):.1f}")

        for pod in pods(PROVE):
            kill(pod)
        wait(lambda: pods(PROVE), 120)
        kubectl("-n", NAMESPACE, "wait", "--for=condition=Ready", "--timeout=110s", "pod", "-l", PROVE)
        user.polyshare("revoke", f"acme/{name}@2", "--reason", "wrong rules", typed="")
        seconds_until_it_has(None)
    assert "is revoked: wrong rules" in link.with_suffix(".log").read_text()
