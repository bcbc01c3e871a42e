"""Runs the steps of the tutorials for devices."""

import hashlib
import subprocess

JAR = "com.microsoft.onnxruntime:onnxruntime:1.23.2"
JAR_SHA256 = "e0ab4a1af57d2da09097202f2dfd691e390c82e81183314788ccde4cf7c3cc38"


def shell(machine, script):
    script = script.replace("http://127.0.0.1:8080", machine.state["url"].removesuffix("/{function}"))
    done = subprocess.run(["sh", "-euc", script], cwd=machine.home, env=machine.environ, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def download_jar(folder):
    subprocess.run(
        ["mvn", "-B", "-q", "dependency:copy", f"-Dartifact={JAR}", "-DoutputDirectory=."], cwd=folder, check=True
    )
    (jar,) = folder.glob("onnxruntime-*.jar")
    assert hashlib.sha256(jar.read_bytes()).hexdigest() == JAR_SHA256
    return jar
