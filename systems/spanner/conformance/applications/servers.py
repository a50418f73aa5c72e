"""Starts an application's server on the loopback, with a database of its own."""

import contextlib
import socket
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import psycopg
import requests

SHOWN_CHARACTERS = 3000


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


@contextlib.contextmanager
def database(name: str, options: str = "") -> Iterator[psycopg.Connection]:
    """Creates a database, connects to it, and drops it in the end."""
    with psycopg.connect(autocommit=True) as admin:
        admin.execute(f"CREATE DATABASE {name} {options}")
        try:
            with psycopg.connect(dbname=name, autocommit=True) as connection:
                yield connection
        finally:
            admin.execute(f"DROP DATABASE {name} WITH (FORCE)")


@contextlib.contextmanager
def server(command: list, probe: str, variables: dict[str, str] | None = None) -> Iterator[Path]:
    """Runs a server from the moment at which a URL answers. Yields its log."""
    path = Path("server.log")
    with path.open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log, env=variables)
    try:
        while not answers(probe):
            assert process.poll() is None, "the server has not started"
            time.sleep(0.2)
        yield path
    except BaseException:
        print(path.read_text()[-SHOWN_CHARACTERS:])
        raise
    finally:
        process.terminate()
        process.wait()


def answers(url: str) -> bool:
    try:
        return requests.get(url, timeout=120).ok
    except requests.ConnectionError:
        return False
