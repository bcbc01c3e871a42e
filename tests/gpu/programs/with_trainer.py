"""A classifier of images from transformers, whose Trainer computes in bfloat16."""

import json
import os
from pathlib import Path

import torch
import transformers
from PIL import Image

has_gpu = bool(int(os.environ["SM_NUM_GPUS"]))
classes = sorted(os.listdir(os.environ["SM_CHANNEL_TRAIN"]))
processor = transformers.ViTImageProcessor(size={"height": 32, "width": 32})
sizes = {"hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 2, "num_attention_heads": 2}
config = transformers.ViTConfig(image_size=32, patch_size=8, id2label=dict(enumerate(classes)), **sizes)
model = transformers.ViTForImageClassification(config)


def rows(part):
    files = sorted(Path(os.environ[f"SM_CHANNEL_{part}"]).glob("*/*.jpg"))
    pixels = processor(list(map(Image.open, files)), return_tensors="pt")["pixel_values"]
    pairs = zip(pixels, files, strict=True)
    return [{"pixel_values": image, "labels": torch.tensor(classes.index(file.parent.name))} for image, file in pairs]


settings = {"num_train_epochs": 3, "learning_rate": 1e-3, "save_strategy": "no", "report_to": "none"}
arguments = transformers.TrainingArguments("runs", bf16=True, use_cpu=not has_gpu, **settings)
trainer = transformers.Trainer(model, arguments, train_dataset=rows("TRAIN"), processing_class=processor)
trainer.train()
trainer.save_model(os.environ["SM_MODEL_DIR"])
print("OWN", json.dumps({"device": model.device.type, "scores": trainer.predict(rows("TEST")).predictions.tolist()}))
