#!/usr/bin/env python3
"""Shows how the cost of a request grows with the number of nodes, clients and keys, and with the size of values.

growth.py --synod PATH [--seconds 3]

Each row changes one number of the usual case, on a new cluster of this machine. Prints a Markdown table.
"""

import argparse
import json
import shutil
import subprocess
import sys
import tempfile

USUAL = {"nodes": 3, "clients": 64, "value-size": 256, "keys": 10_000}
ROWS = [{}, {"nodes": 1}, {"nodes": 5}, {"nodes": 7},
        {"clients": 1}, {"clients": 8}, {"clients": 256}, {"clients": 1000},
        {"value-size": 16}, {"value-size": 4096}, {"value-size": 65536},
        {"keys": 100}, {"keys": 1_000_000}, {"keys": 5_000_000}]
BASE = 24790


def measure(options, case):
    folder = tempfile.mkdtemp()
    up = subprocess.Popen([options.synod, "up", "--json", "--nodes", str(case["nodes"]), "--base-port", str(BASE),
                           "--data", f"{folder}/data"], stdout=subprocess.PIPE, text=True)
    listening = 0
    while listening < case["nodes"]:
        listening += json.loads(up.stdout.readline()).get("event") == "listening"
    endpoints = ",".join(f"127.0.0.1:{BASE + 10 * node}" for node in range(case["nodes"]))
    flags = [f"--{name}={case[name]}" for name in ("clients", "value-size", "keys")]
    bench = [options.synod, "bench", "--json", "--endpoints", endpoints, *flags]
    command = [*bench, "put", "get", f"--seconds={options.seconds}"]
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
    results = [json.loads(line) for line in done.stdout.splitlines()]
    up.terminate()
    up.wait()
    shutil.rmtree(folder, ignore_errors=True)
    measured = [result for result in results if "requests_per_second" in result]
    if done.returncode:
        print("synod bench has failed:", *results[len(measured):], file=sys.stderr)
    return measured


def describe(what, value):
    if what == "value-size":
        return f"values of {value:,} bytes"
    return f"{value:,} {what if value > 1 else what[:-1]}"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--synod", required=True)
    parser.add_argument("--seconds", type=int, default=3)
    options = parser.parse_args()
    print("| case | puts/s | p50 us | p99 us | gets/s | p50 us | p99 us |\n|---|---:|---:|---:|---:|---:|---:|")
    for change in ROWS:
        name = ", ".join(describe(*item) for item in change.items()) or "3 nodes, 64 clients, 256 bytes, 10,000 keys"
        cells = [f"{result[key]:,.0f}" for result in measure(options, USUAL | change) for key in ("requests_per_second", "p50_us", "p99_us")]
        print("|", name, "|", " | ".join(cells), "|", flush=True)


if __name__ == "__main__":
    main()
