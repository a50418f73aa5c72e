"""Runs Redis' applications unchanged, and prints one line for each.

applications.py --install [NAME...]
applications.py PROGRAM FIRST_PORT [NAME...] [--redis SERVER] [--leaderless] [--exporter PROGRAM]
    [--lettuce CLASS_PATH]

Only the installation needs the network. The applications run on a real Redis if one is given, and
then on three consistent nodes. Each starts in a new directory and on empty databases, with three
ports in PORTS, over which it spreads its clients. `sentinel` and `faults` start their own nodes.
"""

import argparse
import contextlib
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

from servers import HOST, cluster, real_redis

SOURCES = Path(__file__).resolve().parent / "applications"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
TIMEOUT_SECONDS = 600
SHOWN_CHARACTERS = 6000
# For each language, the file that pins the versions of its packages.
MANIFESTS = {"python": "requirements.txt", "node": "node/package.json"}


class Application(NamedTuple):
    script: str
    languages: tuple[str, ...]
    # Whether it also passes on three healthy nodes without a leader.
    runs_leaderless: bool


APPLICATIONS = {
    "rq": Application("with_rq.py", ("python",), False),
    "bullmq": Application("with-bullmq.mjs", ("node",), False),
    "dramatiq": Application("with_dramatiq.py", ("python",), False),
    "huey": Application("with_huey.py", ("python",), False),
    "django-redis": Application("with_django.py", ("python",), False),
    "flask-limiter": Application("with_flask.py", ("python",), False),
    "socket.io": Application("with-socket-io.mjs", ("node",), True),
    "exporter": Application("with_exporter.py", ("python",), True),
    "sentinel": Application("with_sentinel.py", ("python", "node"), False),
    "faults": Application("under_faults.py", ("python", "node"), False),
}

WITH_OWN_NODES = ("sentinel", "faults")


def run(*command: str | Path) -> None:
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL)


def install(language: str, kept: Path) -> None:
    directory = kept / language
    manifest = SOURCES / MANIFESTS[language]
    marker = directory / "installed"
    if marker.exists() and marker.read_text() == manifest.read_text():
        return
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir(parents=True)
    if language == "python":
        run(sys.executable, "-m", "venv", directory)
        options = ["--quiet", "--disable-pip-version-check", "--no-compile"]
        run(directory / "bin/pip", "install", *options, "-r", manifest)
    else:
        shutil.copy(manifest, directory)
        run("npm", "install", "--silent", "--ignore-scripts", "--no-audit", "--prefix", directory)
    shutil.copy(manifest, marker)


def execute(command: list[str | Path], work: Path, variables: dict[str, str]) -> tuple[bool, str]:
    """Returns whether a command succeeds, and its output. Ends the processes that it leaves."""
    with tempfile.TemporaryFile("w+", errors="replace") as log:
        process = subprocess.Popen(
            command,
            cwd=work,
            env=variables,
            stdin=subprocess.DEVNULL,
            stdout=log,
            stderr=log,
            start_new_session=True,
        )
        try:
            process.wait(TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            print(f"no end after {TIMEOUT_SECONDS} s", file=log)
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
        log.seek(0)
        return process.wait() == 0, log.read().strip()


def check(name: str, server: str, ports: list[int], options: argparse.Namespace) -> bool:
    script, languages, _ = APPLICATIONS[name]
    with tempfile.TemporaryDirectory() as directory:
        work = Path(directory)
        variables = {
            "PATH": f"{options.kept}/python/bin:{os.environ['PATH']}",
            "HOME": directory,
            "LC_ALL": "C.UTF-8",
            "PYTHONPATH": str(SOURCES),
            "PYTHONPYCACHEPREFIX": f"{options.kept}/python/bytecode",
            "PORTS": ",".join(map(str, ports)),
            "SPARE_PORT": str(options.port + 35),
            "PROGRAM": str(options.program.resolve()),
            "EXPORTER": options.exporter,
            "LETTUCE": options.lettuce,
        }
        if "node" in languages:
            # Node looks for the packages of a module only in the directories above it.
            shutil.copytree(SOURCES / "node", work, dirs_exist_ok=True)
            (work / "node_modules").symlink_to(options.kept / "node/node_modules")
        path = SOURCES / script if languages[0] == "python" else work / script
        has_passed, output = execute([languages[0], path], work, variables)
    if not has_passed:
        print(output[-SHOWN_CHARACTERS:], file=sys.stderr)
    verdict = f"ok, {output.splitlines()[-1]}" if has_passed else "FAILED"
    print(f"{name} on {server}: {verdict}", flush=True)
    return has_passed


def check_all(names: list[str], server: str, ports: list[int], options: argparse.Namespace) -> bool:
    results = []
    for name in names:
        with socket.create_connection((HOST, ports[0])) as connection:
            connection.sendall(b"FLUSHALL\r\n")
            if (reply := connection.makefile("rb").readline()) != b"+OK\r\n":
                sys.exit(f"{server} answers FLUSHALL with {reply!r}")
        results.append(check(name, server, ports, options))
    return all(results)


def check_servers(names: list[str], options: argparse.Namespace) -> bool:
    program, port = str(options.program), options.port
    healthy = [name for name in names if name not in WITH_OWN_NODES]
    leaderless = [name for name in names if APPLICATIONS[name].runs_leaderless]
    results = []
    if healthy and options.redis:
        with real_redis(options.redis, port + 30) as peer:
            results.append(check_all(healthy, "Redis", [peer] * 3, options))
    if healthy:
        with cluster(program, port) as ports:
            results.append(check_all(healthy, "consistent nodes", ports, options))
    if leaderless and options.leaderless:
        with cluster(program, port, "--leaderless") as ports:
            results.append(check_all(leaderless, "leaderless nodes", ports, options))
    for name in WITH_OWN_NODES:
        if name in names:
            results.append(check(name, "consistent nodes", [port, port + 10, port + 20], options))
    return all(results)


def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    if "--install" not in sys.argv:
        parser.add_argument("program", type=Path, help="synod-dynamo")
        parser.add_argument("port", type=int, help="the first of 40 free ports")
    parser.add_argument("names", nargs="*", help=f"any of: {' '.join(APPLICATIONS)}")
    parser.add_argument("--install", action="store_true", help="only install")
    parser.add_argument("--kept", type=Path, default=CACHE / "synod-ci/dynamo-applications")
    parser.add_argument("--redis", help="Redis' server, on which they run first")
    parser.add_argument("--leaderless", action="store_true", help="also run without a leader")
    parser.add_argument("--exporter", default="prometheus-redis-exporter", help="its program")
    parser.add_argument("--lettuce", default="", help="the class path of the program in lettuce/")
    options = parser.parse_intermixed_args()
    options.kept = options.kept.resolve()
    names = options.names or list(APPLICATIONS)
    if unknown := set(names) - set(APPLICATIONS):
        parser.error(f"no such application: {', '.join(sorted(unknown))}")
    for language in {language for name in names for language in APPLICATIONS[name].languages}:
        if options.install:
            install(language, options.kept)
        elif not (options.kept / language / "installed").exists():
            sys.exit("the applications are not installed: run this script with --install")
    return bool(options.install) or check_servers(names, options)


if __name__ == "__main__":
    sys.exit(0 if main() else 1)
