"""A FaaS that starts each function with the stock command, and stops it whenever it has no request."""

import json
import os
import signal
import subprocess
import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler

import httpx

from harness.paths import ROOT
from harness.servers.http_server import free_port, listening
from harness.servers.served import Served
from polyshare.registry.web import FUNCTIONS


class Instance(Served):
    def __init__(self, name, environ, folder):
        port, log = free_port(), folder / f"{name}.log"
        command = ["functions-framework", "--source", ROOT / f"functions/{name}/handler.py", "--target", name]
        environ = {**environ, "HOST": "127.0.0.1", "PORT": str(port)}
        with log.open("wb") as output:
            process = subprocess.Popen(command, env=environ, stdout=output, stderr=output, process_group=0)
        super().__init__(f"http://127.0.0.1:{port}", process, log)
        self.requests, self.lock = 0, threading.Lock()

    def lines(self):
        """Without gunicorn's lines: all instances share its control socket, and it may complain about that."""
        return [json.loads(line) for line in self.log.read_text().splitlines() if "Control server error" not in line]

    def count(self, change):
        with self.lock:
            self.requests += change
            os.killpg(self.process.pid, signal.SIGCONT if self.requests else signal.SIGSTOP)


@contextmanager
def freezing(port, environ, folder):
    instances, http = {}, httpx.Client(timeout=120, trust_env=False, limits=httpx.Limits(max_keepalive_connections=0))

    class Gateway(BaseHTTPRequestHandler):
        def do_GET(self):
            name, _, path = self.path[1:].partition("/")
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            instance = instances[name]
            instance.count(1)
            try:
                answer = http.request(self.command, f"{instance.url}/{path}", headers=dict(self.headers), content=body)
            finally:
                instance.count(-1)
            with suppress(ConnectionError):
                self.send_response_only(answer.status_code)
                for header in answer.headers.items():
                    self.send_header(*header)
                self.end_headers()
                self.wfile.write(answer.content)

        do_POST = do_GET

    try:
        for name in FUNCTIONS:
            instances[name] = Instance(name, environ, folder)
            instances[name].wait()
            instances[name].count(0)
        with listening(Gateway, port):
            yield instances
    finally:
        for instance in instances.values():
            with suppress(ProcessLookupError):
                os.killpg(instance.process.pid, signal.SIGKILL)
            instance.process.wait()
