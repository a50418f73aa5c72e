"""Starts the servers that the checks use. They listen only on loopback."""

import json
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager

HOST = "127.0.0.1"


@contextmanager
def cluster(program: str, port: int, *flags: str) -> Iterator[list[int]]:
    """Runs three nodes of Synod, and yields their ports for clients."""
    with tempfile.TemporaryDirectory() as folder:
        own = ["up", "--json", f"--base-port={port}", f"--data={folder}/data"]
        # A slow node must not count as failed, because a write then gets UNKNOWN.
        # With a leader it gets none, and the first election takes as long as this.
        timeout = 30_000 if "--leaderless" in flags else 2_000
        own += ["--heartbeat-interval=100", f"--election-timeout={timeout}"]
        with subprocess.Popen([program, *own, *flags], stdout=subprocess.PIPE) as up:
            try:
                assert up.stdout is not None
                if not any(json.loads(line)["event"] == "ready" for line in up.stdout):
                    raise RuntimeError("the cluster does not start")
                threading.Thread(target=up.stdout.read, daemon=True).start()
                yield [port, port + 10, port + 20]
            finally:
                up.terminate()


@contextmanager
def real_redis(program: str, port: int) -> Iterator[int]:
    """Runs a server of Redis that stores nothing, and yields its port."""
    with tempfile.TemporaryDirectory() as folder:
        flags = ["--bind", HOST, "--port", str(port), "--save", "", "--dir", folder]
        with subprocess.Popen([program, *flags], stdout=subprocess.DEVNULL) as server:
            try:
                while not is_listening(port):
                    if server.poll() is not None:
                        raise RuntimeError("Redis does not start")
                    time.sleep(0.01)
                yield port
            finally:
                server.terminate()


def is_listening(port: int) -> bool:
    """Returns whether a port takes connections."""
    with socket.socket() as probe:
        return probe.connect_ex((HOST, port)) == 0
