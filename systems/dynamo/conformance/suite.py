"""Runs Redis' own Tcl tests against a consistent cluster, as against an external server.

Usage: suite.py PROGRAM FIRST_PORT REDIS_SOURCE [UNIT]...
"""

import re
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from pathlib import Path

from servers import HOST, cluster

HERE = Path(__file__).parent

UNITS = (
    "type/string type/incr type/hash type/set type/zset type/list type/list-2 type/list-3 "
    "expire keyspace scan sort bitops bitfield hyperloglog dump geo "
    "pubsub pubsubshard slowlog info info-command introspection introspection-2 "
    "multi scripting type/stream type/stream-cgroups"
)

# It leaves users behind, so it runs after all others.
LAST_UNIT = "acl"

# Redis keeps the first group of these from external servers, because it changes their state.
OWN_SERVER_UNITS = ("acl", "info", "pubsubshard")

# These tests need commands that show or change the internals of Redis.
TAGS = "-needs:debug -needs:repl -needs:save -needs:config-maxmemory"
TAGS += " -needs:pfdebug"


def skipped() -> dict[str, str]:
    """Returns the patterns of skipped.txt, each with the comment above it."""
    reasons, reason = {}, ""
    for line in (HERE / "skipped.txt").read_text().splitlines():
        if line.startswith("#"):
            reason = line[2:]
        elif line:
            reasons[line] = reason
    return reasons


def run(folder: Path, port: int, unit: str, reasons: dict[str, str]) -> Counter[str]:
    """Runs one file of tests, and counts their results."""
    # The harness listens 32 ports below its base, and so right after the nodes.
    flags = f"--host {HOST} --port {port} --baseport {port + 62} --single unit/{unit} --durable"
    # Some tests send 100,000 writes, one after the other, and each waits for two disks.
    flags += " --clients 1 --ignore-encoding --ignore-digest --timeout 900 --skipfile skipped"
    command = ["tclsh", "tests/test_helper.tcl", *flags.split(), "--tags", TAGS]
    result = subprocess.run(command, cwd=folder, capture_output=True, check=False)
    output = re.sub(r"\x1b\[[0-9;]*m", "", result.stdout.decode("latin-1"))
    counts: Counter[str] = Counter()
    for status, name in re.findall(
        r"^\[(ok|err|skip|ignore)\]: (.*)", output, re.MULTILINE
    ):
        if status == "skip":
            why = next(why for it, why in reasons.items() if re.search(it, name))
            counts[f"skipped: {why}"] += 1
        elif status == "ignore":
            counts[f"tests or groups left out: {name.split(': ')[-1]}"] += 1
        else:
            counts["passed" if status == "ok" else "failed"] += 1
    print(f"{unit}: {counts['passed']} passed, {counts['failed']} failed", flush=True)
    if result.returncode != 0 or not counts["passed"]:
        counts["files that failed"] += 1
        print(
            re.sub(r"(?m)^\[(ok|skip|ignore)\].*\n", "", output), result.stderr.decode()
        )
    return counts


def main() -> None:
    program, port, source, *units = sys.argv[1:]
    units = units or [*UNITS.split(), LAST_UNIT]
    reasons = skipped()
    counts: Counter[str] = Counter()
    with (
        tempfile.TemporaryDirectory() as name,
        cluster(program, int(port)) as ports,
    ):
        folder = Path(name)
        shutil.copytree(Path(source, "tests"), folder / "tests")
        with (folder / "tests/support/util.tcl").open("a") as support:
            support.write((HERE / "harness.tcl").read_text())
        for unit in OWN_SERVER_UNITS:
            file = folder / f"tests/unit/{unit}.tcl"
            file.write_text(file.read_text().replace("external:skip", "own", 1))
        (folder / "skipped").write_text("\n".join(f"/{it}" for it in reasons))
        for unit in units:
            counts += run(folder, ports[0], unit, reasons)
    for what, count in sorted(counts.items()):
        print(f"{count:5} {what}")
    sys.exit(counts["files that failed"] > 0)


if __name__ == "__main__":
    main()
