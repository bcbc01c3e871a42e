"""The translator of TensorFlow, Keras and TFLite."""
