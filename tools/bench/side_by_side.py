#!/usr/bin/env python3
"""Compares the rates of synod and etcd on this machine. Each round has new three-node clusters.
They take turns at every point, because the speed of a shared machine changes within seconds.

The load generator is any program that takes the flags of clusters.py and prints one line of JSON per run.
Prints a Markdown table of medians, spreads and ratios.
"""

import contextlib
import re
import statistics
import sys

from clusters import FIRST_PORT, Cluster, arguments, peers

# Ranges come first, so that both stores have one version of each key.
POINTS = {
    "range of 100 keys, 16 clients": ("range", {"clients": 16}),
    "put, 1 client": ("put", {"clients": 1}),
    "put, 64 clients": ("put", {"clients": 64}),
    "put, 256 clients": ("put", {"clients": 256}),
    "get, 1 client": ("get", {"clients": 1}),
    "get, 64 clients": ("get", {"clients": 64}),
    "events at 100 watchers": ("watch", {"watchers": 100}),
    "events at 1,000 watchers": ("watch", {"watchers": 1000}),
    "lease grant and keep-alive, 64 clients": ("lease", {"clients": 64}),
}


def measure(options, runs):
    with contextlib.ExitStack() as stack:
        clusters = {peer: stack.enter_context(Cluster(options, peer, first_port=FIRST_PORT + 100 * index))
                    for index, peer in enumerate(peers(options))}
        for cluster in clusters.values():
            cluster.load("load", clients=64)
        for point, (op, flags) in POINTS.items():
            if not re.search(options.points, point):
                continue
            for peer, cluster in clusters.items():
                # A single client uses the first endpoint. It is the leader for both programs.
                endpoints, leader = cluster.endpoints.split(","), cluster.leader()
                endpoints = ",".join(endpoints[leader:] + endpoints[:leader])
                run = cluster.load(op, endpoints=endpoints, seconds=options.seconds, warmup=1, **flags)
                runs.setdefault(point, {}).setdefault(peer, []).append(run)
                print(f"{peer:6} {point}: {run['ops_per_s']:.0f}/s, {run['errors']} errors", file=sys.stderr)


def median(runs, name):
    return statistics.median(run[name] for run in runs)


def print_table(names, runs):
    columns = [column for name in names for column in (f"{name} ops/s", "min..max", "p99 us", "CPU us/op")]
    columns += ["rate : etcd", "CPU : etcd"] * (len(names) - 1)
    print("| point | " + " | ".join(columns) + " |\n|---" + "|---:" * len(columns) + "|")
    for point, by_peer in runs.items():
        cells = []
        for of_peer in by_peer.values():
            rates = [run["ops_per_s"] for run in of_peer]
            cells += [f"{statistics.median(rates):,.0f}", f"{min(rates):,.0f}..{max(rates):,.0f}",
                      f"{median(of_peer, 'p99_us'):,.0f}", f"{median(of_peer, 'server_cpu_us_per_op'):.1f}"]
        if len(by_peer) == 2:
            cells += [f"{median(by_peer['synod'], name) / median(by_peer['etcd'], name):.2f}"
                      for name in ("ops_per_s", "server_cpu_us_per_op")]
        print(f"| {point} | " + " | ".join(cells) + " |")


def main():
    parser = arguments(__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=5)
    parser.add_argument("--points", default="", help="measure only the points that match this regular expression")
    options = parser.parse_args()
    runs = {}
    for _ in range(options.rounds):
        measure(options, runs)
    print_table(peers(options), runs)


main()
