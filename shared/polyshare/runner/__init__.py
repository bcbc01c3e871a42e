"""The runner: runs a job in a sandbox, on verified inputs, and collects its results.

This part runs around a job: in the local runner's process, in a cluster's pod, or on a user's machine for a trial. The
client and the functions also use it to check a job's request. It is trusted code. The programs inside the sandbox, from
the toolkit or from a user, are not, so the runner checks all that they write. It reaches the registry only over HTTP,
with a token for one attempt.

`jobs` downloads the inputs, runs the steps and uploads the results. `sandbox` isolates a command, and installs its
environment. `translation` controls the conversion to ONNX, and writes its certificate. `hardware` runs an ONNX file,
and `local` runs a job on the user's own machine.

Read these first: jobs/steps/train.py, jobs/contract.py and sandbox/run.py.

Other parts import only the names that these five packages export.
"""
