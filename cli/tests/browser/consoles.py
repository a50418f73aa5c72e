#!/usr/bin/env python3
"""Tests the consoles of Spanner, GFS and the mesh: python3 cli/tests/browser/consoles.py.

Each check gives a cluster data whose names look like markup, kills nodes, and reads the page.

    --synod PATH            the program; by default that of the last release build
    --browser PATH          the browser; by default chromium from the path
    --screenshots FOLDER    keep screenshots there
"""

import argparse
import base64
import contextlib
import json
import os
import re
import signal
import socket
import struct
import subprocess
import tempfile
import urllib.error
import urllib.request
from pathlib import Path

from browser import ROOT, expect, parse_options, run_checks, wait_for

# CI reserves the ports. The default lies below those that other tests reserve (platform/ports).
PORT = int(os.environ.get("BASE_PORT", "10490"))
CONSOLE = f"http://127.0.0.1:{PORT + 2}/"
MARKUP = "<img src=x onerror=console.log(1)>"
PASSWORD = "the-password-of-the-console"
# A page refreshes every 2 s, and whenever it becomes visible. The checks wait only half a second.
HURRY = """if (performance.now() - (window.hurried ??= 0) > 500) {
  window.hurried = performance.now();
  document.dispatchEvent(new Event("visibilitychange"));
}"""


@contextlib.contextmanager
def cluster(browser, options, system, *flags, data=None):
    """Runs three nodes, and yields their process IDs."""
    with tempfile.TemporaryDirectory() as directory:
        data = data or f"{directory}/data"
        command = [options.synod, system, "up", f"--base-port={PORT}", f"--data={data}"]
        program = subprocess.Popen([*command, *flags], stdout=subprocess.PIPE, text=True)
        try:
            pids = []
            for line in program.stdout:
                if re.match(r"  [nw]\d .* pid \d+$", line):
                    pids.append(int(line.split()[-1]))
                if line.startswith("Open"):
                    break
            expect(len(pids), 3, "the nodes of up")
            browser.set_theme(False)
            browser.resize(1200, 1300)
            yield pids
            expect(browser.evaluate("document.images.length"), 0, "images from a name")
            browser.open("about:blank")
        finally:
            program.terminate()
            program.wait()


def wait_for_text(browser, selector, text, is_present=True):
    """Waits until a visible element has a text. A failure prints the whole text."""
    shown = (f"[...document.querySelectorAll({json.dumps(selector)})]"
             ".filter((it) => it.checkVisibility()).map((it) => it.textContent).join()")
    is_right = f"shown.includes({json.dumps(text)}) === {json.dumps(is_present)}"
    wait_for(browser, f"{HURRY}; ((shown) => {is_right} || shown)({shown})", True)


def follow(browser, selector):
    """Clicks a link. A refresh may move it, so the click needs no position."""
    link = f"document.querySelector({json.dumps(selector)})"
    wait_for(browser, f"{link} !== null", True)
    browser.click_link(link)


def check_layouts(browser, options, name):
    for is_dark, width in [(True, 400), (False, 1200)]:
        browser.set_theme(is_dark)
        browser.resize(width, 1500)
        is_wide = "document.documentElement.scrollWidth > innerWidth"
        expect(browser.evaluate(is_wide), False, f"{name} is wider than {width}")
        browser.screenshot(options.screenshots, f"{name}-{width}")


class Session:
    """A connection to Spanner, in PostgreSQL's simple protocol."""

    def __init__(self, node):
        self.stream = socket.create_connection(("127.0.0.1", PORT + 10 * node), 60).makefile("rwb")
        self.send(b"", struct.pack("!I", 3 << 16) + b"user\0postgres\0\0")
        self.wait()

    def send(self, tag, body):
        self.stream.write(tag + struct.pack("!I", len(body) + 4) + body)
        self.stream.flush()

    def begin(self, statement):
        self.send(b"Q", statement.encode() + b"\0")

    def wait(self):
        tag = None
        while tag != b"Z":
            tag, length = struct.unpack("!cI", self.stream.read(5))
            body = self.stream.read(length - 4)
            assert tag != b"E", body

    def run(self, statement):
        self.begin(statement)
        self.wait()


def check_spanner(browser, options):
    with cluster(browser, options, "spanner") as pids:
        holder, waiter, operator = Session(1), Session(0), Session(0)
        table = f'"{MARKUP}"'
        holder.run(f"CREATE TABLE {table} (id int PRIMARY KEY, pin text)")
        holder.run(f"INSERT INTO {table} VALUES (1); SELECT pg_sleep(0.1), 'geheim'")
        holder.run(f"BEGIN; SELECT * FROM {table} WHERE id = 1 FOR UPDATE")
        waiter.begin(f"UPDATE {table} SET pin = 'geheim'")
        browser.open(CONSOLE)
        wait_for_text(browser, "#summary", "3 of 3 nodes are up")
        wait_for_text(browser, "#tables", MARKUP)
        wait_for_text(browser, "#slow", "SELECT pg_sleep(?), ?")
        wait_for_text(browser, "#sessions", "SET pin = ?")
        wait_for_text(browser, "#blockers", "idle in transaction")
        wait_for_text(browser, "#findings", "has waited more than 5 s for a lock")
        wait_for_text(browser, "#charts figure:nth-child(2)", "p99")
        wait_for_text(browser, "#charts text.time", ":")
        wait_for_text(browser, "#charts figure:nth-child(2) text.value", "s")
        wait_for_text(browser, "main", "geheim", is_present=False)
        wait_for_text(browser, "main", "Clock.Poll", is_present=False)
        check_layouts(browser, options, "spanner")

        operator.run(browser.evaluate("document.querySelector('#blockers .command').textContent"))
        waiter.wait()
        os.kill(pids[2], signal.SIGKILL)
        wait_for_text(browser, "#findings", "n2 is down")
        wait_for_text(browser, "#findings", "ranges that lack a live replica")
        wait_for_text(browser, "#findings .command", f"members 127.0.0.1:{PORT + 1} --remove n2")
        wait_for_text(browser, "#nodes tr:last-child", "down")
        browser.screenshot(options.screenshots, "spanner-node-down")
        follow(browser, "#tabs a[href$=internals]")
        wait_for_text(browser, "#periodic", "Clock.Poll")
        wait_for_text(browser, "#contacts", "dead")
        browser.screenshot(options.screenshots, "spanner-internals")


def check_gfs(browser, options):
    with tempfile.TemporaryDirectory() as directory:
        password = Path(directory) / "password"
        password.write_text(PASSWORD)
        # The killed node may be the master. A new one counts chunks only after the repair delay.
        flags = [f"--console-password-file={password}", "--repair-delay=2"]
        with cluster(browser, options, "gfs", *flags) as pids:
            put = [options.synod, "gfs", "put", "-", f"/{MARKUP}", f"--endpoints=127.0.0.1:{PORT}"]
            subprocess.run(put, input=b"content", check=True)
            browser.open(CONSOLE)
            wait_for_text(browser, "#content", "Log in with any name")
            wait_for_text(browser, "#figures", "Files1")
            wait_for_text(browser, "main", MARKUP, is_present=False)

            login = "Basic " + base64.b64encode(f"me:{PASSWORD}".encode()).decode()
            browser.call("Network.setExtraHTTPHeaders", headers={"authorization": login})
            wait_for_text(browser, "#content td.name", MARKUP)
            os.kill(pids[2], signal.SIGKILL)
            wait_for_text(browser, "#findings", "Under-replicated chunks: 1")
            wait_for_text(browser, "#findings .command", f"fsck --endpoints 127.0.0.1:{PORT}")
            check_layouts(browser, options, "gfs")
            browser.open(browser.evaluate("document.querySelector('#content td.name a').href"))
            wait_for_text(browser, "#content", "2 of 3 replicas")
            wait_for_text(browser, "#findings", "n2 is down")
            browser.screenshot(options.screenshots, "gfs-file")

            os.kill(pids[1], signal.SIGKILL)
            wait_for_text(browser, "#findings", "No quorum: this node reaches 1 of 3 voters")
            wait_for_text(browser, "#verdict", "Critical")
            wait_for_text(browser, "#findings", "--remove", is_present=False)
            browser.screenshot(options.screenshots, "gfs-no-quorum")
            os.kill(pids[0], signal.SIGKILL)
            wait_for_text(browser, "#verdict", "No connection")
    browser.call("Network.setExtraHTTPHeaders", headers={})
    # The requests without a password and those to the dead node were meant to fail.
    browser.errors[:] = [it for it in browser.errors if "Failed to load resource" not in str(it)]


def check_mesh(browser, options):
    def put(agent, path, body):
        url = f"http://127.0.0.1:{PORT + 10 * agent}/v1/agent/{path}"
        request = urllib.request.Request(url, json.dumps(body).encode(), method="PUT")
        # An agent gives up after 5 s on a slow store, and these requests are idempotent.
        for attempts_left in reversed(range(12)):
            try:
                return urllib.request.urlopen(request, timeout=60).read()
            except urllib.error.HTTPError as error:
                if error.code != 503 or not attempts_left:
                    raise

    with cluster(browser, options, "mesh", "--no-example") as pids:
        check = {"CheckID": "alive", "Name": MARKUP, "TTL": "1h", "Status": "passing"}
        put(1, "service/register", {"Name": "cart", "Port": 81, "Tags": [MARKUP], "Check": check})
        for agent in (0, 2):
            put(agent, "service/register", {"Name": "web", "Port": 80})
        put(1, "check/update/alive", {"Status": "critical", "Output": f"500 {MARKUP}"})
        browser.open(CONSOLE)
        wait_for_text(browser, "#findings", "The service cart has no healthy instance")
        wait_for_text(browser, "#services", "web")
        os.kill(pids[2], signal.SIGKILL)
        wait_for_text(browser, "#findings", "Critical instances of web: 1 of 2")
        wait_for_text(browser, "#findings .command", f"members 127.0.0.1:{PORT} --remove")
        check_layouts(browser, options, "mesh")
        follow(browser, "#services a[href$=cart]")
        wait_for_text(browser, "#instances pre", f"500 {MARKUP}")
        check_layouts(browser, options, "mesh-service")
        expect(browser.evaluate("document.images.length"), 0, "images from an output")
        follow(browser, "#findings a[href$=web]")
        wait_for_text(browser, "#instances", "Its agent does not answer")

        foreign = urllib.request.Request(f"{CONSOLE}service?cart", headers={"host": "example.test"})
        try:
            status = urllib.request.urlopen(foreign, timeout=60).status
        except urllib.error.HTTPError as error:
            status = error.code
        expect(status, 403, "the checks under another name of the host")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--synod", default=str(ROOT / "target" / "release" / "synod"))
    run_checks(parse_options(parser), [check_spanner, check_gfs, check_mesh], "http://127.0.0.1:")


if __name__ == "__main__":
    main()
