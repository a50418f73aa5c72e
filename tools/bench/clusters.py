"""Clusters of Synod or etcd on this machine, for the benchmarks of this folder."""

import argparse
import json
import os
import shutil
import subprocess
import tempfile
import time
import urllib.request

FIRST_PORT = 2379


def arguments(description):
    """Returns a parser for the flags that all benchmarks have."""
    parser = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--loadgen", required=True)
    parser.add_argument("--synod", required=True)
    parser.add_argument("--etcd", default="etcd")
    parser.add_argument("--only", choices=["synod", "etcd"])
    return parser


def peers(options):
    return [peer for peer in ("synod", "etcd") if options.only in (None, peer)]


class Cluster:
    """A new cluster with default settings. Both programs take the same flags."""

    def __init__(self, options, peer, nodes=3, first_port=FIRST_PORT):
        self.loadgen, self.folder = options.loadgen, tempfile.mkdtemp()
        self.program = [options.synod, "serve"] if peer == "synod" else [options.etcd]
        self.ports = [first_port + 10 * node for node in range(nodes)]
        self.endpoints = ",".join(f"127.0.0.1:{port}" for port in self.ports)
        self.nodes = {}
        self.flags = lambda node: []

    def __enter__(self):
        self.start_all()
        return self

    def __exit__(self, *_):
        self.kill_all()
        shutil.rmtree(self.folder, ignore_errors=True)

    def start(self, node):
        members = ",".join(f"n{n}=http://127.0.0.1:{port + 1}" for n, port in enumerate(self.ports))
        client, peer = (f"http://127.0.0.1:{self.ports[node] + offset}" for offset in (0, 1))
        command = [*self.program, f"--name=n{node}", f"--data-dir={self.folder}/n{node}", f"--initial-cluster={members}",
                   f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                   f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", "--log-level=error",
                   *self.flags(node)]
        self.nodes[node] = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)

    def start_all(self):
        """Starts all nodes. Returns the seconds until the first linearizable read."""
        began = time.monotonic()
        for node in range(len(self.ports)):
            self.start(node)
        self.wait(0)
        took = time.monotonic() - began
        for node in self.nodes:
            self.wait(node)
        return took

    def kill(self, node):
        self.nodes[node].kill()
        self.nodes[node].wait()

    def kill_all(self):
        for node in self.nodes:
            self.kill(node)

    def call(self, path, request, node=0):
        """Calls a method of the API as JSON."""
        url = f"http://127.0.0.1:{self.ports[node]}/v3/{path}"
        return json.load(urllib.request.urlopen(url, json.dumps(request).encode(), timeout=60))

    def wait(self, node):
        """Waits for a linearizable read at a node, and returns its header."""
        deadline = time.monotonic() + 120
        while time.monotonic() < deadline and self.nodes[node].poll() is None:
            try:
                return self.call("kv/range", {"key": "YQ=="}, node)["header"]
            except OSError:
                time.sleep(0.01)
        raise RuntimeError(f"node {node} does not serve")

    def leader(self):
        statuses = {node: self.call("maintenance/status", {}, node) for node in self.nodes}
        return next(node for node, status in statuses.items() if status.get("leader") == status["header"]["member_id"])

    def load(self, op, **flags):
        """Runs the load generator, and returns its report."""
        pids = ",".join(str(node.pid) for node in self.nodes.values())
        flags = {"endpoints": self.endpoints, "conns": 3, "keys": 10_000, "value_size": 256, "pids": pids} | flags
        flags = [f"--{name.replace('_', '-')}={value}" for name, value in flags.items() if value is not None]
        done = subprocess.run([self.loadgen, "etcd", f"--op={op}", *flags], capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(done.stderr.strip()[-300:])
        return json.loads(done.stdout)

    def memory(self):
        """Returns the resident memory of the largest node in MiB."""
        pages = (int(open(f"/proc/{node.pid}/statm").read().split()[1]) for node in self.nodes.values())
        return max(pages) * os.sysconf("SC_PAGE_SIZE") / 2**20

    def disk(self):
        """Returns the size of the largest data folder in MiB."""
        def size(node):
            files = os.walk(f"{self.folder}/n{node}")
            return sum(os.path.getsize(f"{folder}/{name}") for folder, _, names in files for name in names)
        return max(map(size, self.nodes)) / 2**20
