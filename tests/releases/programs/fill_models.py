"""With release 0.8.0: a right model of private data, and one model for each kind of wrong answers."""

from pathlib import Path

import numpy as np
import pandas as pd

from polyshare import Client

BEGINNING = """
import os, joblib, numpy as np, pandas as pd
from sklearn import compose, linear_model, pipeline, preprocessing
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/houses.csv")
X, y, model = table[["area", "age"]], table.price, linear_model.Ridge()
"""
END = """
joblib.dump(model.fit(X, y), os.environ["SM_MODEL_DIR"] + "/model.pkl")
"""
PROGRAMS = {
    "plain": "",
    "logarithm": "y = np.log(y)",
    "prepared": "X = (X - X.mean()) / X.std()",
    "encoder": """
X = table[["area", "town"]]
columns = compose.make_column_transformer((preprocessing.OneHotEncoder(), ["town"]), remainder="passthrough")
model = pipeline.make_pipeline(columns, model)
""",
    "boosted": "import xgboost; model = xgboost.XGBRegressor(n_estimators=5)",
}

chance = np.random.default_rng(1)
houses = pd.DataFrame({"area": chance.uniform(40, 200, 300).round(1), "age": chance.uniform(0, 60, 300).round(1)})
houses["town"] = np.where(houses.age > 30, "Plzeň", "Třebíč")
houses["price"] = np.exp(11 + houses.area / 100 - houses.age / 200 + chance.normal(0, 0.1, 300)).round()
houses.to_csv("houses.csv", index=False)
houses.to_csv("czech.csv", index=False, encoding="cp1250")


def finish(client, name, model):
    assert list(client.follow(model.id))[-1].state in ("trained", "registered"), name
    assert list(client.follow(client.translate(model.id).id))[-1].state == "translated", name
    client.set_alias(model.id, "production")


with Client() as client:
    private = client.add_dataset("houses.csv", name="private", visibility="private")
    right = client.add_model(dataset=private.id, image="uv:sklearn", name="right")
    finish(client, "right", right)
    client.share(right.id, "partner")
    Path("device.token").write_text(client.create_token("device").token)

    dataset = client.add_dataset("houses.csv", name="houses")
    for name, steps in PROGRAMS.items():
        Path(name).mkdir()
        Path(name, "train.py").write_text(BEGINNING + steps + END)
        image = "uv:boosting" if name == "boosted" else "uv:sklearn"
        finish(client, name, client.add_model(dataset=dataset.id, image=image, source=name, name=name))
    czech = client.add_dataset("czech.csv", name="czech")
    finish(client, "guessed", client.add_model(dataset=czech.id, image="uv:sklearn", name="guessed"))
    client.fetch(client.status("local/plain").translation, "translation")
    finish(client, "copy", client.import_model("translation", name="copy"))

    poisoned = client.add_dataset("houses.csv", name="poisoned")
    finish(client, "recalled", client.add_model(dataset=poisoned.id, image="uv:sklearn", name="recalled"))
    client.revoke(poisoned.id, "poisoned")
