"""Opens Keras's models, for the translators of TensorFlow and PyTorch."""
