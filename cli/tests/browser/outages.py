#!/usr/bin/env python3
"""Tests what the other consoles say in an outage: python3 cli/tests/browser/outages.py.

Each check stores a name that looks like markup, kills nodes, and reads the first screen. The flags
are those of consoles.py, and --only NAME runs one check.
"""

import argparse
import base64
import contextlib
import json
import os
import signal
import socket
import struct
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from browser import ROOT, expect, parse_options, run_checks
from consoles import CONSOLE, MARKUP, PASSWORD, PORT, cluster, follow, wait_for_text

ENDPOINT = f"--endpoints=127.0.0.1:{PORT}"
NO_QUORUM = "No quorum: this node reaches 1 of 3 voters"


def run(options, *words):
    subprocess.run([options.synod, *map(str, words)], check=True, stdout=subprocess.DEVNULL)


@contextlib.contextmanager
def background(options, *words):
    """Runs a command, and yields its process once that has printed a line."""
    command = [options.synod, *map(str, words)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            process.stdout.readline()
            yield process
        finally:
            process.terminate()


@contextlib.contextmanager
def private_cluster(browser, options, system, *flags):
    """Runs a cluster whose console has a password. Yields its process IDs and a directory."""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        (directory / "password").write_text(PASSWORD)
        flags = [f"--console-password-file={directory}/password", *flags]
        with cluster(browser, options, system, *flags, data=directory / "data") as pids:
            browser.open(CONSOLE)
            wait_for_text(browser, "#content", "Log in with any name")
            login = "Basic " + base64.b64encode(f"me:{PASSWORD}".encode()).decode()
            browser.call("Network.setExtraHTTPHeaders", headers={"authorization": login})
            yield pids, directory
    browser.call("Network.setExtraHTTPHeaders", headers={})
    forget_failed_requests(browser)


def forget_failed_requests(browser):
    browser.errors[:] = [it for it in browser.errors if "Failed to load resource" not in str(it)]


def expect_screen(browser, options, name, verdict, finding=""):
    wait_for_text(browser, "#health", finding)
    wait_for_text(browser, "#verdict", verdict)
    expect(browser.evaluate("document.images.length"), 0, "images from a name")
    browser.screenshot(options.screenshots, f"{name}-{verdict.lower()}")


def lose_nodes(browser, options, name, pids, last_finding=NO_QUORUM):
    """Kills one node of a healthy cluster, and then a second one."""
    expect_screen(browser, options, name, "Healthy", "3 of 3 nodes are up")
    os.kill(pids[2], signal.SIGKILL)
    expect_screen(browser, options, name, "Degraded", "n2 is down")
    os.kill(pids[1], signal.SIGKILL)
    expect_screen(browser, options, name, "Critical", last_finding)


def kill_below(node, system):
    """Kills the nodes of a system that the `up` of a node has started beside its own."""

    def children(pid):
        files = Path(f"/proc/{pid}/task").glob("*/children")
        return [int(child) for file in files for child in file.read_text().split()]

    up = int(Path(f"/proc/{node}/stat").read_text().rsplit(")", 1)[1].split()[1])
    for child in children(up):
        if Path(f"/proc/{child}/exe").readlink().name == f"synod-{system}":
            for pid in children(child):
                os.kill(pid, signal.SIGKILL)


def call_nfs(client, request):
    """Sends a request of ONC RPC to NFS 4.1, and returns the result of its only operation."""
    header = struct.pack("!6I16x3I", 1, 0, 2, 100003, 4, 1, 0, 1, 1)
    client.sendall(struct.pack("!I", 1 << 31 | len(header + request)) + header + request)
    with client.makefile("rb") as stream:
        reply = stream.read(int.from_bytes(stream.read(4), "big") & ~(1 << 31))
    expect(reply[24:28], bytes(4), "the status of a call")
    return reply[44:]


def open_nfs_session(name):
    with socket.create_connection(("127.0.0.1", PORT), 60) as client:
        owner = struct.pack("!I", len(name)) + name.encode() + bytes(-len(name) % 4)
        exchange_id = struct.pack("!I8x", 42) + owner + bytes(12)
        client_and_sequence = call_nfs(client, exchange_id)[:12]
        channel = struct.pack("!7I", 0, 65536, 65536, 4096, 16, 4, 0)
        create_session = struct.pack("!I", 43) + client_and_sequence + bytes(4)
        call_nfs(client, create_session + 2 * channel + bytes(8))


def check_zookeeper(browser, options):
    def text(value):
        return struct.pack("!i", len(value)) + value.encode()

    with cluster(browser, options, "zookeeper") as pids:
        session = struct.pack("!iqiqi16x", 0, 0, 30_000, 0, 16)
        acl = struct.pack("!ii", 1, 31) + text("world") + text("anyone")
        create = struct.pack("!ii", 1, 1) + text(f"/{MARKUP}") + text(MARKUP) + acl + bytes(4)
        with socket.create_connection(("127.0.0.1", PORT), 60) as client:
            for request in (session, create):
                client.sendall(struct.pack("!i", len(request)) + request)
                client.recv(4096)
        browser.open(CONSOLE)
        wait_for_text(browser, "#content", MARKUP)
        lose_nodes(browser, options, "zookeeper", pids)


def check_dynamo(browser, options):
    modes = [("ring", ["--leaderless"], "fewer than W members"), ("consistent", [], NO_QUORUM)]
    for name, flags, finding in modes:
        with cluster(browser, options, "dynamo", *flags) as pids:
            with socket.create_connection(("127.0.0.1", PORT), 60) as client:
                client.sendall(f'SET "{MARKUP}" 1\r\n'.encode())
                expect(client.recv(4096), b"+OK\r\n", "the reply to SET")
            browser.open(CONSOLE)
            wait_for_text(browser, "#figures", "keys3" if name == "ring" else "Keys1")
            lose_nodes(browser, options, f"dynamo-{name}", pids, finding)


def check_rpc(browser, options):
    server = background(options, "rpc", "example", "serve", f"--binder=127.0.0.1:{PORT}")
    with cluster(browser, options, "rpc") as pids, server:
        browser.open(CONSOLE)
        wait_for_text(browser, "#content", "udp")
        lose_nodes(browser, options, "rpc", pids)


def check_kerberos(browser, options):
    with private_cluster(browser, options, "kerberos") as (pids, directory):
        access = [ENDPOINT, f"--master-key-file={directory}/data/master.key"]
        run(options, "kerberos", "add", MARKUP, *access)
        run(options, "kerberos", "modify", MARKUP, "--disabled=true", *access)
        wait_for_text(browser, "#content tr", f"{MARKUP}disabled")
        lose_nodes(browser, options, "kerberos", pids)
        browser.open(f"{CONSOLE}principals?first=kadmin/changepw")
        wait_for_text(browser, "#content tr:nth-child(2)", "kadmin/changepwactive")


def check_coda(browser, options):
    if not os.access("/dev/fuse", os.R_OK | os.W_OK):
        print("  skipped: this user cannot mount")
        return
    with private_cluster(browser, options, "coda") as (pids, directory):
        access = [ENDPOINT, f"--token-file={directory}/data/token"]
        with contextlib.ExitStack() as mounts:
            for name in "ab":
                cache = f"--cache={directory}/cache-{name}"
                mount = background(options, "coda", "mount", directory / name, cache, *access)
                mounts.enter_context(mount)
                run(options, "coda", "disconnect", directory / name)
                (directory / name / MARKUP).mkdir(exist_ok=True)
            for name in "ab":
                (directory / name / MARKUP / "plan").write_text(name)
                run(options, "coda", "reconnect", directory / name)
            for number in range(200):
                (directory / "b" / MARKUP / f"{number:03}").touch()
            run(options, "coda", "sync", directory / "b")
        wait_for_text(browser, "#content", f"/{MARKUP}/plan.conflict")
        wait_for_text(browser, "#findings", "Conflicts that nobody has repaired: 1")
        follow(browser, "#content td a")
        wait_for_text(browser, ".trail", MARKUP)
        wait_for_text(browser, "#content td", "199")
        follow(browser, "#content > a")
        wait_for_text(browser, "#content td", "199", is_present=False)
        wait_for_text(browser, "#content tr", "plan1 byte")
        expect_screen(browser, options, "coda", "Healthy")
        kill_below(pids[0], "gfs")
        expect_screen(browser, options, "coda", "Critical", "GFS fails")


def check_nfs(browser, options):
    exports = [f'--export="/{MARKUP}" 10.0.0.0/8(ro)', "--export=/ 127.0.0.1(insecure)"]
    with cluster(browser, options, "nfs", *exports) as pids:
        browser.open(CONSOLE)
        wait_for_text(browser, "#content", f"/{MARKUP}10.0.0.0/8read only")
        expect_screen(browser, options, "nfs", "Healthy")
        follow(browser, "#tabs a[href=clients]")
        wait_for_text(browser, "#content", "There are none")
        open_nfs_session(MARKUP)
        wait_for_text(browser, "#content", f"127.0.0.1{MARKUP}4.1")
        os.kill(pids[2], signal.SIGKILL)
        expect_screen(browser, options, "nfs", "Degraded", "n2 is down")
        kill_below(pids[0], "gfs")
        expect_screen(browser, options, "nfs", "Critical", "no node of GFS answers")


def check_bigtable(browser, options):
    with cluster(browser, options, "bigtable", "--lease=8") as pids:
        run(options, "percolator", "create", "pages", ENDPOINT)
        run(options, "bigtable", "split", "pages", MARKUP, f"--endpoints=127.0.0.1:{PORT + 1}")
        browser.open(CONSOLE)
        wait_for_text(browser, "#content", MARKUP[:20])
        expect_screen(browser, options, "bigtable", "Healthy")
        os.kill(pids[2], signal.SIGKILL)
        expect_screen(browser, options, "bigtable", "Degraded", "has left")
        kill_below(pids[0], "etcd")
        expect_screen(browser, options, "bigtable", "Critical", "once the lock service answers")
        wait_for_text(browser, "#findings", f"{PORT} has left", is_present=False)


def check_mapreduce(browser, options):
    flags = ["--nodes=1", "--workers=2", "--slots=2"]
    with private_cluster(browser, options, "mapreduce", *flags) as (pids, directory):
        wait_for_text(browser, "#figures", "Slots6")
        job = [f"--input={directory}/password", f"--output={directory}/output", "--mapper=cat"]
        access = [ENDPOINT, f"--token-file={directory}/data/token"]
        run(options, "mapreduce", "run", f"-Dmapreduce.job.name={MARKUP}", *job, *access)
        wait_for_text(browser, "#content", f"{MARKUP} (succeeded)")
        expect_screen(browser, options, "mapreduce", "Healthy", "3 of 3 nodes are up")
        os.kill(pids[2], signal.SIGKILL)
        address = f"127.0.0.1:{PORT + 20}"
        expect_screen(browser, options, "mapreduce", "Degraded", f"{address} does not answer")
        wait_for_text(browser, "#findings", f"left unexpectedly in the last 15 min: {address}")
        wait_for_text(browser, "#figures", "Slots4")


def check_chunkservers(browser, options):
    with cluster(browser, options, "gfs", "--nodes=1", "--workers=2") as pids:
        browser.open(CONSOLE)
        expect_screen(browser, options, "chunkservers", "Healthy", "3 of 3 nodes are up")
        os.kill(pids[2], signal.SIGKILL)
        finding = f"127.0.0.1:{PORT + 20} does not answer"
        expect_screen(browser, options, "chunkservers", "Degraded", finding)


def check_bayou(browser, options):
    def write(statement):
        url = f"http://127.0.0.1:{PORT + 10}/write"
        urllib.request.urlopen(url, json.dumps({"update": statement}).encode(), 60).read()

    with tempfile.TemporaryDirectory() as directory:
        office, laptop = f"--data={directory}/office", f"--data={directory}/laptop"
        peer = f"http://127.0.0.1:{PORT}"
        run(options, "bayou", "create", office)
        with background(options, "bayou", "serve", office, f"--listen=127.0.0.1:{PORT}") as primary:
            run(options, "bayou", "create", laptop, f"--from={peer}")
            listen = f"--listen=127.0.0.1:{PORT + 10}"
            with background(options, "bayou", "serve", laptop, listen, f"--peer={peer}"):
                write("CREATE TABLE notes (text)")
                browser.open(f"http://127.0.0.1:{PORT + 10}/")
                wait_for_text(browser, "#charts figure:nth-child(2) text.value", "s")
                expect_screen(browser, options, "bayou", "Healthy")
                primary.kill()
                write(f"INSERT INTO notes VALUES ('{MARKUP}')")
                expect_screen(browser, options, "bayou", "Degraded", "reaches none of its peers")
                wait_for_text(browser, "#findings", peer)
                browser.open("about:blank")


def check_etcd(browser, options):
    with cluster(browser, options, "etcd") as pids:
        browser.open(f"http://127.0.0.1:{PORT}/")
        lose_nodes(browser, options, "etcd", pids)
        # A node that hangs must not leave its last verdict on the page.
        os.kill(pids[0], signal.SIGSTOP)
        try:
            wait_for_text(browser, "#verdict", "No connection")
        finally:
            os.kill(pids[0], signal.SIGKILL)
    forget_failed_requests(browser)


CHECKS = [check_zookeeper, check_dynamo, check_rpc, check_kerberos, check_coda, check_nfs,
          check_bigtable, check_mapreduce, check_chunkservers, check_bayou, check_etcd]


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--synod", default=str(ROOT / "target" / "release" / "synod"))
    parser.add_argument("--only", choices=[it.__name__.removeprefix("check_") for it in CHECKS])
    options = parse_options(parser)
    checks = [it for it in CHECKS if options.only in (None, it.__name__.removeprefix("check_"))]
    run_checks(options, checks, "http://127.0.0.1:")


if __name__ == "__main__":
    main()
