"""`python fill.py EXAMPLES`: registers one of everything. Runs with release 2ee372d and later ones."""

import random
import sys
from pathlib import Path

from polyshare.domain.assets import Visibility

from polyshare import Client


def folder(name: str, files: int = 1, size: int = 100) -> Path:
    path = Path("originals", name)
    path.mkdir(parents=True)
    for number in range(files):
        (path / f"{number}.bin").write_bytes(random.randbytes(100) * (size // 100))  # compresses well
    return path


with Client() as client:
    digits = client.add_dataset(Path(sys.argv[1], "digits"), name="digits", metadata={"licence": "CC BY 4.0"})
    parameters = {"estimator": "random_forest", "n_estimators": 3}
    forest = client.add_model(dataset=digits.id, image="uv:sklearn", parameters=parameters, name="forest")
    client.add_dataset(folder("packed", files=120), name="packed", visibility=Visibility.PUBLIC)
    client.add_dataset(folder("parts", size=17 * 2**20), name="parts")
    for name in ("private", "shared", "revoked", "erased"):
        client.add_dataset(folder(name), name=name, visibility=Visibility.PRIVATE)
    client.import_model(folder("imported"), name="imported", trained_on=(digits.id,))
    client.share("local/shared@1", "partner")
    client.revoke("local/revoked@1", "wrong labels")
    client.erase("local/erased@1", confirm=client.status("local/erased@1").id)
    for name in ("valid", "revoked"):
        Path(f"{name}.token").write_text(client.create_token(name).token)
    client.revoke_token("revoked")

    assert list(client.follow(forest.id))[-1].state == "trained"
    client.set_alias(forest.id, "production")
    translation = client.translate(forest.id)
    assert list(client.follow(translation.id))[-1].state == "translated"
    for name in ("digits", "forest", "packed", "parts", "private", "shared", "imported"):
        client.fetch(f"local/{name}", Path("fetched", name))
    client.fetch(translation.id, "fetched/translation")

    if hasattr(client, "retrain"):  # since format 9
        client.set_alias(forest.id, "nightly")
        client.require("local/forest@nightly", digits.id, no_worse=["accuracy"])
        client.retrain("local/forest@nightly", "local/shared")
        client.share("local/forest@nightly", "fleet", reveal=client.grants(forest.id).row_values)
        client.create_token("pipeline", for_organisation=True)
        client.set_role("leaver", "none", force=True)
