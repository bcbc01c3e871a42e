"""The translators to ONNX, one package for each framework. Each has the modules `translate` and `predict`."""
