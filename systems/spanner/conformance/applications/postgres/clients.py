"""PostgreSQL's own clients, and the two servers that they compare."""

import difflib
import os
import subprocess
import sys
from pathlib import Path

OWN = os.environ["PGPORT"]
LAST_NODE = os.environ["PORTS"].split(",")[-1]
PEER = os.environ["PEER_PORT"]


def run(program: str, port: str, *arguments: str) -> str:
    """Returns the output of a client. A warning is a failure too."""
    command = [program, "--port", port, *arguments]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    if result.returncode != 0 or result.stderr:
        sys.exit(f"{' '.join(command)} has failed:\n{result.stderr}")
    return result.stdout


def psql(port: str, *arguments: str) -> str:
    return run("psql", port, "-XqAt", "-v", "ON_ERROR_STOP=1", *arguments)


def load_schema(port: str) -> None:
    """Runs the scripts that the command line names."""
    for name in sys.argv[1:]:
        psql(port, "-f", str(Path(__file__).with_name(name)))


def difference(expected: str, found: str) -> str:
    lines = [text.splitlines(keepends=True) for text in (expected, found)]
    return "".join(difflib.unified_diff(*lines, "expected", "found", n=1))
