#!/usr/bin/env python3
"""Measures what operators notice in a three-node cluster: memory, disk space, restarts, pauses and failovers.

Prints one line for each figure. Values have 256 bytes.
"""

import fcntl
import glob
import re
import statistics
import subprocess
import threading
import time

from clusters import Cluster, arguments, peers

MILLION = 1_000_000


def million(cluster):
    """Writes a million keys, kills all nodes, and starts them again."""
    cluster.load("load", clients=256, keys=MILLION)
    yield f"memory of a node: {cluster.memory():.0f} MiB"
    times = []
    for _ in range(3):
        cluster.kill_all()
        times.append(cluster.start_all())
    yield f"restart to the first linearizable read: {statistics.median(times):.2f} s (median of 3)"
    yield f"memory after the restart: {cluster.memory():.0f} MiB"


def checkpoint(cluster):
    """Writes to a million keys until each node has replaced its checkpoint. Only Synod has checkpoints."""
    def files():
        return set(glob.glob(f"{cluster.folder}/*/*.checkpoint"))
    cluster.load("load", clients=256, keys=MILLION)
    old, longest = files(), {False: [], True: []}
    while old & files():
        before = files()
        run = cluster.load("put", clients=8, keys=MILLION, seconds=1, warmup=0)
        is_writing = before != files() or bool(glob.glob(f"{cluster.folder}/*/*.incomplete"))
        longest[is_writing].append(round(run["max_us"] / 1000, 1))
    yield f"longest write in each second with a checkpoint: {longest[True]} ms"
    yield f"in the other seconds: {longest[False]} ms"


def overwrites(cluster):
    """Overwrites 1,000 keys a million times, compacts, and waits for 20 seconds."""
    while (revision := int(cluster.wait(0)["revision"])) < MILLION:
        cluster.load("put", clients=256, keys=1000, seconds=1, warmup=0)
    cluster.call("kv/compaction", {"revision": revision})
    time.sleep(20)
    yield f"memory of a node: {cluster.memory():.0f} MiB; its folder: {cluster.disk():.0f} MiB"


def failover(cluster):
    """Kills the leader ten times."""
    times = []
    for _ in range(10):
        leader = cluster.leader()
        run = cluster.load("probe", kill_pid=cluster.nodes[leader].pid, pids=None, warmup=0.5, seconds=3)
        times.append(round(run["unavailable_ms"]))
        cluster.kill(leader)
        cluster.start(leader)
        cluster.wait(leader)
    yield f"leader killed to the next write: {sorted(times)} ms"


def rolling(cluster):
    """Stops the leader with SIGTERM ten times, while a client of another node writes."""
    times = []
    for _ in range(10):
        leader = cluster.leader()
        other = cluster.endpoints.split(",")[(leader + 1) % 3]
        threading.Timer(0.5, cluster.nodes[leader].terminate).start()
        run = cluster.load("put", endpoints=other, conns=1, pids=None, warmup=0, seconds=1.5)
        times.append((round(run["max_us"] / 1000), run["errors"]))
        cluster.nodes[leader].wait()
        cluster.start(leader)
        cluster.wait(leader)
    yield f"longest write: {sorted(time for time, _ in times)} ms; {sum(errors for _, errors in times)} errors"


def stall(cluster):
    """Lets the disk of the leader hang ten times, while another node gets a write. Only Synod can do that."""
    cluster.kill_all()
    cluster.flags = lambda node: [f"--disk-gate={cluster.folder}/gate{node}"]
    cluster.start_all()
    times = []
    for _ in range(10):
        leader = cluster.leader()
        with open(f"{cluster.folder}/gate{leader}") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            began = time.monotonic()
            cluster.call("kv/put", {"key": "YQ=="}, (leader + 1) % 3)
            times.append(round(1000 * (time.monotonic() - began)))
        cluster.wait(leader)
    yield f"hung disk to the next write: {sorted(times)} ms"


def elections(cluster):
    """Counts the elections while 256 clients keep all cores busy for two minutes."""
    first = int(cluster.wait(0)["raft_term"])
    for _ in range(24):
        cluster.load("put", clients=256, seconds=5, warmup=0)
        cluster.call("kv/compaction", {"revision": cluster.wait(0)["revision"]})
    yield f"elections without a failure: {int(cluster.wait(0)['raft_term']) - first} in 2 minutes"


def check_perf(cluster):
    """Runs `etcdctl check perf` with each load, for a minute each."""
    for load in ("s", "m", "l", "xl"):
        command = ["etcdctl", f"--endpoints={cluster.endpoints}", "check", "perf", f"--load={load}", f"--prefix=/{load}/"]
        output = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True).stdout
        yield f"{load}: " + "; ".join(re.findall(r"(?:Throughput|Slowest|Stddev|Error|FAIL: too).*", output))
        cluster.call("kv/compaction", {"revision": cluster.wait(0)["revision"]})


def main():
    cases = {case.__name__: case for case in (million, checkpoint, overwrites, failover, rolling, stall, elections, check_perf)}
    parser = arguments(__doc__ + "".join(f"\n{name:12}{case.__doc__}" for name, case in cases.items()))
    parser.add_argument("cases", nargs="+", choices=cases)
    options = parser.parse_args()
    for name in options.cases:
        for peer in peers(options):
            with Cluster(options, peer) as cluster:
                for line in cases[name](cluster):
                    print(f"{name}, {peer}: {line}", flush=True)


main()
