"""Moves a Redis under random writes into a cluster, with faults, and compares all keys.

Usage: follow.py PROGRAM FIRST_PORT REDIS_SERVER
"""

import json
import os
import random
import re
import subprocess
import sys
import threading
import time
from typing import Any

from differential import (
    CONSISTENT_TEMPLATES,
    FIELD_TEMPLATES,
    TEMPLATES,
    Connection,
    draw,
    normalise,
)
from disguise import disguise
from servers import HOST, cluster, real_redis

# The command that reads a whole key of each type.
READS = {
    "string": ["get"],
    "hash": ["hgetall"],
    "set": ["smembers"],
    "list": ["lrange", "0", "-1"],
    "zset": ["zrange", "0", "-1", "withscores"],
    "stream": ["xrange", "-", "+"],
}
PATIENCE_SECONDS = 60
# The time to live of a key that the writer keeps renewing.
SESSION_MILLISECONDS = 2000


def write(port: int, refused: threading.Event) -> None:
    """Writes until the server refuses that."""
    connection, rng = Connection(port, 2), random.Random(1)
    text = TEMPLATES + CONSISTENT_TEMPLATES + FIELD_TEMPLATES
    templates = [it for it in re.split(r"[;\n]", text) if it]
    own = Connection(port, 2)
    own.call([["select", "5"], ["set", "session", "alive"]])
    renewal = ["pexpire", "session", str(SESSION_MILLISECONDS)]
    while own.call([["incr", "count"], renewal])[0][0] != "-":
        commands = [draw(rng.choice(templates), rng) for _ in range(3)]
        connection.call([["multi"], *commands, ["exec"]] if rng.random() < 0.2 else commands)
        time.sleep(0.002)
    refused.set()


def count(port: int) -> int:
    kind, value = Connection(port, 2).call([["select", "5"], ["get", "count"]])[1]
    return int(value) if kind == "$" and value != "-1" else 0


def wait_for_progress(source: int, target: int) -> None:
    goal, deadline = count(source) + 200, time.monotonic() + PATIENCE_SECONDS
    while count(target) < goal:
        assert time.monotonic() < deadline, "the cluster does not catch up"
        time.sleep(0.02)


def wait_for_clock(source: int, target: int) -> None:
    """Waits until the time of the cluster has passed the present time of the Redis."""
    Connection(source, 2).call([["set", "clock", "1", "ex", "3600"]])
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not 0 < int(Connection(target, 2).call([["pttl", "clock"]])[0][1]) < 3_600_000:
        assert time.monotonic() < deadline, "the time of the cluster stands still"
        time.sleep(0.02)


def comparable(kind: str, reply: Any) -> Any:
    """Leaves out the cached count of a HyperLogLog, and the way in which scores are written."""
    if kind == "string" and reply[1].startswith(b"HYLL"):
        return reply[1][:8] + reply[1][16:]
    if kind == "zset":
        return reply[1][::2], [float(score) for _, score in reply[1][1::2]]
    return reply


def field_times(connection: Connection, name: str) -> dict[str, str]:
    """Returns the time of each field of a hash that expires. Redis 7.0 has none."""
    fields = [it.decode("latin-1") for _, it in connection.call([["hkeys", name]])[0][1]]
    kind, times = connection.call([["hpexpiretime", name, "fields", str(len(fields)), *fields]])[0]
    if kind == "-":
        return {}
    return {field: time for field, (_, time) in zip(fields, times, strict=True) if time != "-1"}


def contents(port: int) -> dict[str, Any]:
    connection, found = Connection(port, 2), {}
    for database in "015":
        for _, raw in connection.call([["select", database], ["keys", "*"]])[1][1]:
            name = raw.decode("latin-1")
            kind, expiry = connection.call([["type", name], ["pexpiretime", name]])
            command, *arguments = READS[kind[1]]
            value = normalise([command], connection.call([[command, name, *arguments]])[0])
            value = comparable(kind[1], value)
            if kind[1] == "hash":
                value = value, field_times(connection, name)
            pending = connection.call([["xpending", name, "g1"]])[0][1]
            found[f"{database} {name}"] = value, expiry, pending if kind[1] == "stream" else None
    found.pop("5 session", None)
    return found


def check_early_expiries(program: str, source: int, target: int) -> None:
    """Checks that no change arrives whose keys would expire earlier than at the Redis."""
    endpoints = ["--endpoints", f"{HOST}:{target}"]
    for unfit, advice in (
        (disguise(source, lag_seconds=3600), b"Correct the clocks"),
        (disguise(source, is_old=True), b"Upgrade it"),
    ):
        with unfit as proxy:
            command = [program, "follow", f"{HOST}:{proxy.port}", *endpoints]
            refusal = subprocess.run(
                command, capture_output=True, check=False, timeout=PATIENCE_SECONDS
            )
            assert refusal.returncode != 0 and advice in refusal.stderr, refusal
    with disguise(source, lag_seconds=3) as proxy:
        flags = [f"{HOST}:{proxy.port}", *endpoints]
        began = time.time()
        with subprocess.Popen([program, "follow", *flags]) as follower:
            try:
                assert proxy.has_synchronized.wait(PATIENCE_SECONDS)
                assert proxy.reported_seconds >= began - 0.001, began - proxy.reported_seconds
            finally:
                follower.kill()
        subprocess.run([program, "take-over", "--force", *flags], check=True)


def check(program: str, source: int, ports: list[int]) -> int:
    """Returns the number of keys that it has compared."""
    flags = [f"{HOST}:{source}", "--endpoints", ",".join(f"{HOST}:{port}" for port in ports)]
    control = Connection(source, 2)
    control.call([["config", "set", "repl-diskless-sync-delay", "0"]])
    # Only some formats of a snapshot can hold this. Redis 7.0 refuses the command.
    control.call([["hsetex", "in-snapshot", "ex", "3600", "fields", "1", "field", "value"]])
    refused = threading.Event()
    threading.Thread(target=write, args=[source, refused], daemon=True).start()
    wait_for_progress(source, source)
    follower = subprocess.Popen([program, "follow", *flags])
    try:
        wait_for_progress(source, ports[1])
        replies = Connection(ports[1], 2).call([["dbsize"], ["set", "a", "1"], ["dbsize"]])
        assert [kind for kind, _ in replies] == [":", "-", ":"], replies
        assert replies[1][1].startswith("READONLY")
        for port, kind in ((ports[0], "normal"), (source, "replica")):
            Connection(port, 2).call([["client", "kill", "type", kind]])
            wait_for_progress(source, ports[1])
        # The session outlives the time that the cluster has for it.
        follower.kill()
        time.sleep(1.5 * SESSION_MILLISECONDS / 1000)
        follower = subprocess.Popen([program, "follow", "--json", *flags], stdout=subprocess.PIPE)
        wait_for_progress(source, ports[1])
        session = Connection(ports[2], 2).call([["select", "5"], ["get", "session"]])[1]
        assert session == ("$", b"alive"), session
        assert b"sync_full:1\r" in control.call([["info", "stats"]])[0][1], "a second snapshot"
        directory = control.call([["config", "get", "dir"]])[0][1][1][1]
        assert not os.listdir(directory), "a Redis that stores nothing has written a file"
        wait_for_clock(source, ports[2])
        subprocess.run([program, "take-over", *flags], check=True)
        assert follower.wait(PATIENCE_SECONDS) == 0 and refused.wait(PATIENCE_SECONDS)
        *lags, end = map(json.loads, follower.communicate()[0].splitlines())
        assert lags[0]["lag_bytes"] >= 0 and end == {"phase": "taken_over"}, (lags, end)
    finally:
        follower.kill()
    ours, theirs = contents(ports[2]), contents(source)
    different = {key: (ours.get(key), theirs.get(key)) for key in ours | theirs}
    different = {key: pair for key, pair in different.items() if pair[0] != pair[1]}
    assert not different, different
    assert Connection(ports[1], 2).call([["set", "a", "1"]]) == [("+", "OK")]
    return len(ours)


def main() -> None:
    program, port, server = sys.argv[1:]
    with cluster(program, int(port), "--consistent") as ports:
        with real_redis(server, int(port) + 30) as source:
            check_early_expiries(program, source, ports[0])
        with real_redis(server, int(port) + 30) as source:
            print(f"{check(program, source, ports)} keys are equal after the take-over")


if __name__ == "__main__":
    main()
