"""The translator of files that are ONNX already."""
