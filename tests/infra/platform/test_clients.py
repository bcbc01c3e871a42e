"""The main job with the clients of Java, Go and Node, through the gateway. It needs a JDK 17, Maven and Go."""

import pytest

from harness.standard_clients.runner import CLIENTS, run
from harness.standard_clients.tunnel import tunnel
from tests.infra.platform.deployment import HOST


@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.usefixtures("user")  # it makes this process resolve HOST
def test_main_job(deployment, client):
    with tunnel((HOST, 443)):
        run(client, f"https://{HOST}", deployment.token(), deployment.certificate)
