#!/usr/bin/env python3
"""Tests the console of a cluster in a real browser: python3 cli/tests/browser/console.py.

It starts three nodes, writes a key, stops a node, and checks what the page shows. Then it logs in
to a cluster with users. It needs Chromium.

    --synod PATH            the program; by default that of the last release build
    --browser PATH          the browser; by default chromium from the path
    --screenshots FOLDER    keep screenshots there
"""

import argparse
import base64
import contextlib
import json
import os
import signal
import subprocess
import tempfile
import urllib.request

from browser import ROOT, expect, parse_options, run_checks, wait_for

# CI reserves the ports. The default lies below those that other tests reserve (platform/ports).
PORT = int(os.environ.get("BASE_PORT", "10490"))


def encode(text):
    return base64.b64encode(text.encode()).decode()


def call(path, request, token=None):
    data, headers = json.dumps(request).encode(), {"authorization": token} if token else {}
    request = urllib.request.Request(f"http://127.0.0.1:{PORT}/v3/{path}", data, headers)
    return urllib.request.urlopen(request, timeout=60)


def put(key, value):
    call("kv/put", {"key": encode(key), "value": encode(value)}).read()


def watch(key):
    """Returns an open stream with a watcher of this key."""
    stream = call("watch", {"create_request": {"key": encode(key)}})
    stream.readline()
    return stream


@contextlib.contextmanager
def cluster(options):
    """Runs three nodes, and yields the process of the third."""
    folder = tempfile.TemporaryDirectory()
    program = subprocess.Popen(
        [options.synod, "up", "--base-port", str(PORT), "--data", folder.name + "/data"],
        stdout=subprocess.PIPE, text=True)
    try:
        third = None
        for line in program.stdout:
            if line.startswith("  n2"):
                third = int(line.split()[-1])
            if "leads" in line:
                break
        yield third
    finally:
        program.terminate()
        program.wait()


def leave(browser):
    """Closes the page before its node stops, and forgets the requests that were meant to fail."""
    browser.open("about:blank")
    browser.errors[:] = [error for error in browser.errors if "status of 4" not in str(error)]


def check_console(browser, options):
    with cluster(options) as third:
        put("greeting", "<b>hello</b>")
        call("lease/grant", {"ID": 26, "TTL": 600})
        call("kv/put", {"key": encode("leased"), "lease": 26})
        watcher = watch("greeting")
        browser.open(f"http://127.0.0.1:{PORT}/")
        wait_for(browser, "document.querySelectorAll('#members tr').length", 4)
        wait_for(browser, "document.querySelector('#keys .value')?.textContent", "<b>hello</b>")
        wait_for(browser, "document.querySelectorAll('.waterfall .track i').length > 0", True)
        wait_for(browser, "document.querySelectorAll('#charts figure').length", 4)
        wait_for(browser, "document.querySelector('#gaps').textContent", "")
        wait_for(browser, "document.querySelectorAll('#contacts tr').length", 3)
        wait_for(browser, "document.querySelector('#leases .value')?.textContent", "leased")
        wait_for(browser, "document.querySelector('#watchers .value')?.textContent", "greeting")
        wait_for(browser, "document.querySelector('#events').textContent.includes('leads')", True)
        for dark in (False, True):
            for width in (1200, 400):
                browser.set_theme(dark)
                browser.resize(width, 1500)
                is_wide = "document.documentElement.scrollWidth > innerWidth"
                expect(browser.evaluate(is_wide), False, f"the page is wider than {width}")
                theme = "dark" if dark else "light"
                browser.screenshot(options.screenshots, f"console-{theme}-{width}")
        os.kill(third, signal.SIGKILL)
        health = "document.querySelector('#health').textContent"
        wait_for(browser, f"/n2 is down.*etcdctl member remove/.test({health})", True)
        browser.resize(1200, 1500)
        browser.screenshot(options.screenshots, "console-node-down")
        wait_for(browser, "document.querySelector('#members .dead')?.cells[1].textContent", "dead")
        watcher.close()
        browser.open("about:blank")


def check_login(browser, options):
    def text_of(selector):
        return f"document.querySelector('{selector}')?.textContent"

    def log_in(name, password):
        for field, value in [("user", name), ("password", password)]:
            browser.evaluate(f"document.getElementById('{field}').value = {json.dumps(value)}")
        browser.click("#login button")

    def expect_form(reason):
        wait_for(browser, "document.querySelector('#login').checkVisibility()", True)
        wait_for(browser, text_of("#refusal"), reason)
        wait_for(browser, f"/n0|hello/.test({text_of('main')})", False)

    name = "<i>ann</i>"
    with cluster(options):
        put("greeting", "hello")
        permission = {"key": encode("g"), "range_end": encode("h")}
        for path, request in [("user/add", {"name": "root", "password": "secret"}),
                              ("user/grant", {"user": "root", "role": "root"}),
                              ("user/add", {"name": name, "password": "first"}),
                              ("role/add", {"name": "reader"}),
                              ("role/grant", {"name": "reader", "perm": permission}),
                              ("user/grant", {"user": name, "role": "reader"}), ("enable", {})]:
            call(f"auth/{path}", request).read()
        browser.resize(900, 1300)
        browser.open(f"http://127.0.0.1:{PORT}/")
        expect_form("")
        log_in("root", "guess")
        expect_form("The user or the password is wrong.")
        browser.screenshot(options.screenshots, "console-login")
        log_in("root", "secret")
        wait_for(browser, text_of("#summary") + ".startsWith('3 of 3 nodes are up')", True)
        wait_for(browser, text_of("#gaps"), "")
        wait_for(browser, text_of("#keys .value"), "hello")
        browser.click("#logout")
        expect_form("")
        log_in(name, "first")
        wait_for(browser, text_of("#name"), name)
        wait_for(browser, text_of("#found") + ".startsWith('You may not read')", True)
        browser.screenshot(options.screenshots, "console-user")
        browser.evaluate("document.querySelector('#prefix').value = 'g';"
                         "document.querySelector('#search').requestSubmit()")
        wait_for(browser, text_of("#keys .value"), "hello")
        root = json.load(call("auth/authenticate", {"name": "root", "password": "secret"}))["token"]
        call("auth/user/changepw", {"name": name, "password": "second"}, root).read()
        expect_form("The login has expired. Log in again.")
        # A header on every request stands in for a certificate, which a browser sends by itself.
        browser.call("Network.setExtraHTTPHeaders", headers={"authorization": root})
        wait_for(browser, text_of("#name"), "root")
        wait_for(browser, text_of("#keys .value"), "hello")
        browser.click("#logout")
        wait_for(browser, "document.querySelector('#login').checkVisibility()", True)
        browser.call("Network.setExtraHTTPHeaders", headers={})
        expect_form("")
        call("auth/disable", {}, root).read()
        wait_for(browser, "document.querySelector('main').checkVisibility()", True)
        leave(browser)


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--synod", default=str(ROOT / "target" / "release" / "synod"))
    run_checks(parse_options(parser), [check_console, check_login], "http://127.0.0.1:")


if __name__ == "__main__":
    main()
