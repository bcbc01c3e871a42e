flavors:
  onnx:
    code: null
    data: model.onnx
    onnx_session_options: null
    onnx_version: 1.23.2
    providers:
    - CUDAExecutionProvider
    - CPUExecutionProvider
  python_function:
    data: model.onnx
    env:
      conda: conda.yaml
      virtualenv: python_env.yaml
    loader_module: mlflow.onnx
    python_version: 3.11.7
mlflow_version: 3.17.2
model_id: null
model_size_bytes: 22959
model_uuid: 0142b4eacb1f48a1a21a8bb943b643bb
prompts: null
utc_time_created: '2026-11-26 08:23:56.977309'
