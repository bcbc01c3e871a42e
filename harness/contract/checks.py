"""The checks of run.sh that need Python. The argument names one."""

import ctypes.util
import getpass
import multiprocessing
import os
import socket
import subprocess
import sys
import time
import zoneinfo


def system():
    assert os.system("mkdir -p made && rm -r made") == 0
    assert subprocess.check_output("echo $SM_HP_EPOCHS", shell=True) == b"3\n"


def libraries():
    assert ctypes.CDLL(ctypes.util.find_library("z")).zlibVersion


def workers():
    with multiprocessing.Pool(2) as pool:
        assert pool.map(abs, [-1, -2]) == [1, 2]


def time_zones():
    assert zoneinfo.ZoneInfo("Europe/Berlin")


def user():
    assert getpass.getuser() == "job"


def no_network():
    """A library that looks for its server must not wait. The name is reserved, and never resolves."""
    started = time.monotonic()
    try:
        socket.getaddrinfo("server.invalid", 443)
    except OSError:
        assert time.monotonic() - started < 4
    else:
        raise AssertionError("the name was resolved")


def loopback():
    """torchrun's processes meet at the machine's own name."""
    with socket.create_server(("", 0)) as server:
        for name in ("localhost", socket.gethostname(), socket.getfqdn()):
            socket.create_connection((name, server.getsockname()[1]), 5).close()


globals()[sys.argv[1].replace("-", "_")]()
