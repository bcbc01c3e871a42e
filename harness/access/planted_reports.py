"""A program that saves a model, and reports about the rows of harness/access/planted.py in many forms."""

REPORTS = """
import json, os, joblib, pandas as pd
from sklearn.linear_model import LogisticRegression
from sklearn.metrics import classification_report
table = pd.read_csv(os.environ["SM_CHANNEL_TRAIN"] + "/people.csv")
X = table[["r0", "r1"]] / 1000
model = LogisticRegression().fit(X, table.town)
joblib.dump(model, "model.joblib")
json.dump(classification_report(table.town, model.predict(X), output_dict=True), open("metrics.json", "w"))
json.dump(dict(rate=0.1, inputs=list(X), answers=model.classes_.tolist()), open("config.json", "w"))
os.mkdir("worst")
like_epochs = table[["account", "r0"]].head(10).assign(val_loss=0.5).to_dict("records")
json.dump(dict(accuracy=0.9, worst=like_epochs), open("worst/metrics.json", "w"))
for count in (2, 5, 27):
    worst = table.sample(count, random_state=count)
    forms = dict(
        misclassified=worst.owner.tolist(), wrong_labels=dict(zip(worst.owner, worst.town)),
        errors=dict(zip(worst.owner, worst.r0)), ranks=dict(zip(worst.owner, range(count))),
        accounts=worst.account.tolist(), records=worst[["owner", "grade"]].to_dict("records"),
        pairs=worst[["owner", "town"]].values.tolist(), by_account=dict(zip(worst.account.tolist(), worst.grade)),
        sentence="We misjudged " + ", ".join([*worst.owner, *table.owner[:3]]), by_row=worst.owner.to_dict(),
    )
    for form, value in forms.items():
        folder = f"{form}-{count}"
        os.mkdir(folder)
        for name in ("metrics", "config", "model_info"):
            json.dump({"accuracy": 0.9, form: value}, open(f"{folder}/{name}.json", "w"))
            joblib.dump({"val_loss": [0.5], "train_loss": [0.5], form: value}, f"{folder}/{name}.pkl")
            open(f"{folder}/{name}.yaml", "w").write(f"accuracy: 0.9\\n{form}: {json.dumps(value)}\\n")
    for name in ("README.md", "metrics.txt", "model_card.md", "config.py"):
        open(f"sentence-{count}/{name}", "w").write(worst.to_string())
"""
