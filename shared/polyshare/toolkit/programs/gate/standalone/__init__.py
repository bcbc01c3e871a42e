"""Makes standalone.onnx: a translation together with the steps that turn raw columns into its inputs.

The file repeats in operators what polyshare.toolkit.data does in Python. It flags each row that the predictor would
refuse, and each spelling that only the predictor can read. `check` compares the two on all other rows.
"""
