"""Patroni keeps a primary of PostgreSQL and its replica, with its leader lock in the ensemble.

Arguments: the addresses of the ensemble, the process of its leader, the directory of PostgreSQL's
programs, an empty directory, and the first of four free ports.
"""

import json
import os
import signal
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any

TIMEOUT_SECONDS = 120
ENSEMBLE, LEADER_PID, PROGRAMS, FOLDER, FIRST_PORT = sys.argv[1:]

# PostgreSQL refuses root, and no other user may be able to read this Python.
AS_ANOTHER_USER = ["unshare", "--map-user=65534", "--map-group=65534"] if os.geteuid() == 0 else []


class Member:
    """A process of Patroni with its server."""

    def __init__(self, number: int) -> None:
        self.port = int(FIRST_PORT) + 2 * number
        self.api = f"127.0.0.1:{self.port + 1}"
        self.name = f"member{number}"
        address = f"127.0.0.1:{self.port}"
        rules = [f"host {database} all 127.0.0.1/32 trust" for database in ["all", "replication"]]
        settings = {
            "scope": "conformance",
            "name": self.name,
            "zookeeper": {"hosts": ENSEMBLE.split(",")},
            "restapi": {"listen": self.api, "connect_address": self.api},
            "watchdog": {"mode": "off"},
            "log": {"level": "CRITICAL"},
            "bootstrap": {"dcs": {"loop_wait": 1}, "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "bin_dir": PROGRAMS,
                "data_dir": f"{FOLDER}/{self.name}",
                "pgpass": f"{FOLDER}/{self.name}.pgpass",
                "pg_hba": rules,
                "basebackup": {"checkpoint": "fast"},
                "parameters": {"unix_socket_directories": "", "log_min_messages": "panic"},
                "authentication": {
                    "superuser": {"username": "postgres"},
                    "replication": {"username": "replicator"},
                },
            },
        }
        file = Path(FOLDER, f"{self.name}.yml")
        file.write_text(json.dumps(settings))
        command = [*AS_ANOTHER_USER, sys.executable, "-m", "patroni", str(file)]
        self.process = subprocess.Popen(command, cwd=FOLDER, stdout=subprocess.DEVNULL)

    def call(self, path: str, change: dict[str, int] | None = None) -> dict[str, Any]:
        """Returns a response of the REST API, or nothing after an error."""
        request = urllib.request.Request(f"http://{self.api}{path}")
        if change is not None:
            request.method = "PATCH"
            request.data = json.dumps(change).encode()
        without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            return json.load(without_proxy.open(request, timeout=TIMEOUT_SECONDS))
        except OSError:
            return {}

    def query(self, sql: str) -> str:
        """Returns what psql prints, which is nothing after an error."""
        target = f"host=127.0.0.1 port={self.port} user=postgres gssencmode=disable"
        command = [f"{PROGRAMS}/psql", "-XAtc", sql, target]
        return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()


def wait_until(what: str, is_true: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not is_true():
        if time.monotonic() > deadline:
            sys.exit(f"Waited in vain until {what}.")
        time.sleep(0.3)
    print(f"ok: {what}", flush=True)


def check(members: list[Member]) -> None:
    wait_until("one member takes the lock", lambda: any(it.call("/primary") for it in members))
    primary, replica = members if members[0].call("/primary") else reversed(members)
    primary.query("CREATE TABLE t AS SELECT 'first' AS text")
    wait_until("the other one replicates", lambda: replica.query("TABLE t") == "first")

    os.kill(int(LEADER_PID), signal.SIGKILL)
    change = {"retry_timeout": 9}
    wait_until("a write passes without the old leader", lambda: primary.call("/config", change))
    wait_until("the replica sees it", lambda: replica.call("/config").get("retry_timeout") == 9)
    wait_until("the primary has stayed", lambda: primary.call("/primary").get("timeline") == 1)

    primary.stop()
    insertion = "INSERT INTO t VALUES ('second')"
    wait_until("the replica takes over", lambda: replica.query(insertion) == "INSERT 0 1")
    wait_until("it has both rows", lambda: replica.query("TABLE t") == "first\nsecond")


def main() -> None:
    members = [Member(0), Member(1)]
    try:
        check(members)
    finally:
        for member in members:
            member.stop()


if __name__ == "__main__":
    main()
