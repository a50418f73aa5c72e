#!/usr/bin/env python3
"""Checks that the table of Synod has every flag and feature gate in the help of a real etcd.

Usage: flags.py SYNOD ETCD...
"""

import json
import re
import subprocess
import sys


def output(*command: str) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr


def main(synod: str, programs: list[str]) -> int:
    rows = output(synod, "config", "flags", "--json").splitlines()
    known = {json.loads(row)["flag"] for row in rows}
    known |= set(re.findall(r"^\| `([A-Z]\w+)` \|", output(synod, "config", "flags"), re.MULTILINE))
    failures = 0
    for etcd in programs:
        text = output(etcd, "--help")
        names = set(re.findall(r"^ {1,4}--([a-z0-9-]+)", text, re.MULTILINE))
        names |= set(re.findall(r"^\s+(\w+)=true\|false", text, re.MULTILINE))
        missing = sorted(names - known)
        print(f"{etcd}: {len(names)} flags and gates, missing in the table: {missing}")
        failures += bool(missing) or not names
    return 1 if failures else 0


if __name__ == "__main__":
    if len(sys.argv) < 3:
        sys.exit(__doc__)
    sys.exit(main(sys.argv[1], sys.argv[2:]))
