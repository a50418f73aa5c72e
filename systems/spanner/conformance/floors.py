"""Pins how much of each script agrees, so that a refusal cannot replace an answer unnoticed."""

import os
import pathlib

FILE = pathlib.Path(__file__).with_name("floors.txt")
RECORD = "SYNOD_BLESS=1 cargo xtask conformance spanner --suite --package"


def holds(part, script, **counts):
    """Returns whether each count reaches its floor. With SYNOD_BLESS=1, it raises the floors."""
    lines = FILE.read_text().splitlines()
    name = f"{part} {script} "
    old = next((line for line in lines if line.startswith(name)), "")
    new = name + " ".join(f"{kind}={count}" for kind, count in counts.items())
    floors = (word.split("=") for word in old.removeprefix(name).split())
    if any(counts[kind] < int(floor) for kind, floor in floors):
        print(f"{new}, but {FILE.name} requires {old.removeprefix(name)}", flush=True)
        return False
    if new == old:
        return True
    if os.environ.get("SYNOD_BLESS") == "1":
        comments = [line for line in lines if line.startswith("#")]
        others = [line for line in lines if line not in (old, *comments)]
        FILE.write_text("\n".join(comments + sorted([*others, new])) + "\n")
        return True
    state = "exceeds its floor" if old else "has no floor"
    print(f"{new} {state}. Record it: {RECORD} {part}", flush=True)
    return bool(old)
