"""Fine-tunes the transformers model in the channel base on CSV files with the columns text and label."""

import argparse
import csv
import json
import os
from pathlib import Path

from torch.utils.data import random_split
from transformers import AutoModelForSequenceClassification, AutoTokenizer, Trainer, TrainingArguments, set_seed

parser = argparse.ArgumentParser()
parser.add_argument("--epochs", type=int, default=3)
parser.add_argument("--learning-rate", type=float, default=1e-4)
options = parser.parse_args()
set_seed(0)

rows = []
for path in sorted(Path(os.environ["SM_CHANNEL_TRAIN"]).glob("*.csv")):
    with path.open(encoding="utf-8-sig", newline="") as file:
        rows += csv.DictReader(file)
labels = {label: number for number, label in enumerate(sorted({row["label"] for row in rows}))}

base = os.environ["SM_CHANNEL_BASE"]
tokenizer = AutoTokenizer.from_pretrained(base)
model = AutoModelForSequenceClassification.from_pretrained(
    base, id2label=dict(enumerate(labels)), label2id=labels, ignore_mismatched_sizes=True
)
encoded = [{**tokenizer(row["text"], truncation=True), "label": labels[row["label"]]} for row in rows]
held_out, trained = random_split(encoded, [0.2, 0.8])

trainer = Trainer(
    model,
    TrainingArguments(
        num_train_epochs=options.epochs,
        learning_rate=options.learning_rate,
        logging_strategy="epoch",
        save_strategy="no",
        disable_tqdm=True,
    ),
    train_dataset=trained,
    processing_class=tokenizer,
)
trainer.train()
predicted = trainer.predict(held_out)
accuracy = (predicted.predictions.argmax(1) == predicted.label_ids).mean()

model.save_pretrained(os.environ["SM_MODEL_DIR"])
tokenizer.save_pretrained(os.environ["SM_MODEL_DIR"])
Path(os.environ["SM_OUTPUT_DIR"], "metrics.json").write_text(json.dumps({"validation_accuracy": accuracy}))
