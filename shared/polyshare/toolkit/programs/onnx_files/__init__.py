"""Reading and writing ONNX files, for the gate and the translators."""
