"""A classifier of images in Keras, with the policy mixed_float16."""

import json
import os

import keras
from keras import layers

keras.mixed_precision.set_global_policy("mixed_float16")
train, test = (
    keras.utils.image_dataset_from_directory(os.environ[f"SM_CHANNEL_{part}"], image_size=(32, 32), shuffle=shuffle)
    for part, shuffle in (("TRAIN", True), ("TEST", False))
)
features = layers.Rescaling(1 / 255), layers.Conv2D(8, 4, 4, activation="relu"), layers.Flatten()
model = keras.Sequential([keras.Input([32, 32, 3]), *features, layers.Dense(3, dtype="float32")])
model.compile("adam", keras.losses.SparseCategoricalCrossentropy(from_logits=True))
model.fit(train, epochs=8, verbose=0)
model.save(os.environ["SM_MODEL_DIR"] + "/model.keras")
device = "cuda" if "GPU" in model.weights[0].value.device else "cpu"
print("OWN", json.dumps({"device": device, "scores": model.predict(test, verbose=0).tolist()}))
