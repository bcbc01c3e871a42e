#!/usr/bin/python3
"""A training program as written for SageMaker: it is started as `train` and does not depend on this platform.

The hyper-parameter `mode` makes it misbehave.
"""

import glob
import json
import os
import pathlib
import socket
import sys
import time

PREFIX = "/opt/ml"


def probe() -> dict:
    """Try actions that the sandbox must prevent, and describe the process."""
    reached = []
    for target in os.environ.get("SM_HP_TARGETS", "").split():
        host, _, port = target.partition(":")
        try:
            socket.create_connection((host, int(port)), 1).close()
            reached.append(target)
        except OSError:
            pass
    try:
        socket.getaddrinfo("kubernetes.default.svc", 443)
        reached.append("dns")
    except OSError:
        pass
    written = []
    for path in ("/x", "/etc/x", "/usr/x", PREFIX + "/input/data/train/x", PREFIX + "/input/config/x"):
        try:
            open(path, "w").close()
            written.append(path)
        except OSError:
            pass
    with open("/proc/self/status") as file:
        status = dict(line.split(":\t", 1) for line in file.read().splitlines() if ":\t" in line)
    return {
        "reached": reached,
        "written": written,
        "uid": os.getuid(),
        "capabilities": status["CapEff"],
        "no_new_privs": status["NoNewPrivs"],
        "seccomp": status["Seccomp"],
        "secrets": [path for path in ("/var/run/secrets", "/run/secrets", "/run/polyshare") if os.path.exists(path)],
        "job": os.path.exists("/job"),
        "opt_ml": sorted(os.listdir(PREFIX)),
        "environ": sorted(os.environ),
        "channels": json.loads(os.environ["SM_CHANNELS"]),
    }


def main() -> None:
    assert os.path.basename(sys.argv[0]) == "train", sys.argv
    with open(PREFIX + "/input/config/hyperparameters.json") as file:
        parameters = json.load(file)
    assert all(isinstance(value, str) for value in parameters.values()), "SageMaker's are strings"
    mode, seconds = parameters.get("mode", ""), float(parameters.get("seconds", "0"))
    print("mode", mode, "on", os.environ["SM_CURRENT_HOST"], flush=True)
    if mode == "root" and os.getuid() != 0:
        sys.exit("this image must run as root")
    if mode == "fail":
        with open(PREFIX + "/output/failure", "w") as file:
            file.write("the labels are all the same")
        sys.exit(2)
    if mode == "memory":
        data = []
        while True:
            data.append(bytearray(16 << 20))
    checkpoint = pathlib.Path(PREFIX, "checkpoints/step")
    is_resumed = checkpoint.exists()
    if is_resumed:
        seconds = 0
    elif mode == "checkpoint":
        checkpoint.write_text("7")
    end = time.time() + seconds
    while time.time() < end:
        print("epoch at", int(time.time()), flush=True)
        time.sleep(1)
    rows = 0
    for path in filter(os.path.isfile, glob.glob(os.environ["SM_CHANNEL_TRAIN"] + "/**", recursive=True)):
        with open(path) as file:
            rows += len(file.readlines())
    model = {"rows": rows, "depth": int(parameters.get("depth", "1")), "hps": json.loads(os.environ["SM_HPS"])}
    if is_resumed:
        model["checkpoint"] = checkpoint.read_text()
    with open(os.path.join(os.environ["SM_MODEL_DIR"], "model.json"), "w") as file:
        json.dump(model, file, sort_keys=True)
    if mode == "probe":
        with open(os.path.join(os.environ["SM_MODEL_DIR"], "probe.json"), "w") as file:
            json.dump(probe(), file)
    with open(PREFIX + "/output/metrics.json", "w") as file:
        json.dump({"accuracy": 0.5}, file)


main()
