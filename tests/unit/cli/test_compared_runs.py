"""`compare` shows the last values of logs and the scores of evaluations, to their readers only."""

import json

from harness.clients.page_requests import get
from harness.worlds.manual_job import ManualJob
from harness.worlds.scored_models import GOOD_ACCURACY, add_rows, evaluate, translation
from harness.worlds.world import ALICE, BOB
from polyshare.cli import main

ACCURACY = "evaluated accuracy on acme/march@1 (labels in late)"


def test_each_user_compares_only_readable_logs_and_evaluations(late, capsys, monkeypatch):
    world = late.world
    rows, hidden = add_rows(world), add_rows(world, name="secret", visibility="private")
    for visibility, last in (("organisation", "NaN"), ("private", 0.4321)):
        data = world.dataset(visibility=visibility)
        model = world.model(data.id, name="net", visibility="organisation", parameters={"framework": "onnx"})
        log = f'{{"epoch": 1, "loss": 2, "rate": 0.1}}\n{{"epoch": 2, "loss": {last}}}\n'
        ManualJob(world).complete(translation(), {"run.log": log.encode()}, metadata={"framework": "onnx"})
    evaluate(world, model, hidden)
    evaluate(world, model, rows)
    evaluate(world, model, rows, parameters={"missing": "lost"})

    for caller, reads_all in ((ALICE, True), (BOB, False)):
        monkeypatch.setenv("POLYSHARE_TOKEN", late.server.token(caller))
        assert main(["compare", "acme/net@1", "acme/net@2", "--json"]) == 0
        printed = capsys.readouterr().out
        first, second = json.loads(printed).values()
        assert (first["last logged loss"], first["last logged rate"]) == ("nan", 0.1)
        assert second[ACCURACY] == second[ACCURACY.replace(")", ", missing=lost)")] == GOOD_ACCURACY
        page = get(late.server, "/compare", caller, query={"refs": "acme/net@1,acme/net@2"}).body.decode()
        assert ACCURACY in page
        twin = get(
            late.server, "/compare", caller, query={"refs": "acme/net@2"}, headers={"accept": "application/json"}
        )
        assert len(twin.json["charts"]) == reads_all
        assert ['class="run1"' in page, "0.4321" in page, "secret" in page] == [reads_all] * 3
        assert ["0.4321" in printed, "secret" in printed] == [reads_all] * 2
