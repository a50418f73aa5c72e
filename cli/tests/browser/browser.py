"""Drives Chromium over the DevTools protocol, with nothing beyond Python's own library."""

import base64
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
# The protocol's names of keys that are not characters.
KEYS = {"Down": "ArrowDown", "Up": "ArrowUp", "Left": "ArrowLeft", "Right": "ArrowRight"}


class Browser:
    """A browser with one page. `errors` collects everything on the page's console."""

    def __init__(self, path, width=1400, height=900):
        commands_in, commands_out = os.pipe()
        answers_in, answers_out = os.pipe()
        self.profile = tempfile.TemporaryDirectory(ignore_cleanup_errors=True)

        def connect():
            # The browser reads commands from descriptor 3 and writes answers to 4.
            os.dup2(commands_in, 20)
            os.dup2(answers_out, 21)
            os.dup2(20, 3)
            os.dup2(21, 4)

        flags = ["--headless=new", "--no-sandbox", "--disable-gpu", "--remote-debugging-pipe",
                 "--disable-background-networking", "--no-first-run", "--force-color-profile=srgb",
                 "--disable-quic", "--disable-component-update", "--disable-sync",
                 f"--user-data-dir={self.profile.name}", f"--window-size={width},{height}"]
        self.process = subprocess.Popen(
            [path, *flags, "about:blank"], preexec_fn=connect, close_fds=False,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        os.close(commands_in)
        os.close(answers_out)
        self.commands, self.answers = commands_out, os.fdopen(answers_in, "rb", 0)
        self.number, self.rest, self.session = 0, b"", None
        self.errors, self.loaded = [], False
        page = None
        while not page:  # The browser responds before it has opened its page.
            targets = self.call("Target.getTargets")["targetInfos"]
            page = next((target for target in targets if target["type"] == "page"), None)
        attach = self.call("Target.attachToTarget", targetId=page["targetId"], flatten=True)
        self.session = attach["sessionId"]
        for domain in ("Page", "Runtime", "Log", "Network"):
            self.call(f"{domain}.enable")
        self.resize(width, height)
        # Otherwise `open` could take the load of the empty page for that of its own.
        wait_for(self, "document.readyState", "complete")

    def receive(self):
        while b"\0" not in self.rest:
            part = self.answers.read(1 << 16)
            if not part:
                sys.exit("The browser has exited by itself.")
            self.rest += part
        message, self.rest = self.rest.split(b"\0", 1)
        message = json.loads(message)
        method, params = message.get("method"), message.get("params", {})
        if method == "Page.loadEventFired":
            self.loaded = True
        elif method == "Runtime.exceptionThrown":
            self.errors.append(params["exceptionDetails"])
        elif method == "Log.entryAdded" and params["entry"]["level"] in ("error", "warning"):
            self.errors.append(params["entry"]["text"])
        elif method == "Runtime.consoleAPICalled":
            self.errors.append(params["args"])
        elif method == "Network.requestWillBeSent":
            address = params["request"]["url"]
            if not address.startswith("file:") or not address.endswith((".html", ".svg")):
                self.errors.append(f"The page fetches {address}.")
        return message

    def call(self, method, **params):
        self.number += 1
        message = {"id": self.number, "method": method, "params": params}
        if self.session:
            message["sessionId"] = self.session
        data = json.dumps(message).encode() + b"\0"
        while data:
            data = data[os.write(self.commands, data):]
        while True:
            answer = self.receive()
            if answer.get("id") == self.number:
                if "error" in answer:
                    raise RuntimeError(f"{method}: {answer['error']}")
                return answer["result"]

    def open(self, page):
        """Opens a file or a URL."""
        url = page if isinstance(page, str) else page.resolve().as_uri()
        self.load("Page.navigate", url=url)

    def load(self, method: str, **params: str) -> None:
        """Calls a method that replaces the page, and waits for the new page."""
        self.loaded = False
        self.call(method, **params)
        self.wait_for_load()

    def wait_for_load(self) -> None:
        while not self.loaded:
            self.receive()

    def click_link(self, link: str) -> None:
        """Clicks the link that a script returns, and waits for its page if that is another one.

        A script that runs while the page is replaced would fail, or read the old page.
        """
        self.loaded = False
        stays = self.evaluate(f"""((link) => {{
          const [page, ...fragment] = link.href.split("#");
          const stays = fragment.length > 0 && page === location.href.split("#")[0];
          link.click();
          return stays;
        }})({link})""")
        if not stays:
            self.wait_for_load()

    def evaluate(self, script):
        answer = self.call("Runtime.evaluate", expression=script, returnByValue=True,
                           awaitPromise=True)
        if "exceptionDetails" in answer:
            raise RuntimeError(f"{script}: {answer['exceptionDetails']}")
        return answer["result"].get("value")

    def press(self, *keys):
        for key in keys:
            shift = key.startswith("Shift+")
            key = key.removeprefix("Shift+")
            key = KEYS.get(key, key)
            params = {"key": key, "modifiers": 8 if shift else 0}
            if len(key) == 1:
                params["text"] = key
            elif key == "Enter":
                params["text"] = "\r"
            self.call("Input.dispatchKeyEvent", type="keyDown", **params)
            self.call("Input.dispatchKeyEvent", type="keyUp", **params)

    def click(self, selector):
        x, y = self.evaluate(f"(r => [r.x + r.width / 2, r.y + r.height / 2])"
                        f"(document.querySelector({json.dumps(selector)}).getBoundingClientRect())")
        self.click_at(x, y)

    def click_at(self, x, y):
        for kind in ("mousePressed", "mouseReleased"):
            self.call("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def resize(self, width, height):
        self.call("Emulation.setDeviceMetricsOverride", width=width, height=height,
                  deviceScaleFactor=1, mobile=False)

    def set_theme(self, dark):
        feature = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self.call("Emulation.setEmulatedMedia", features=[feature])

    def wait_for_frame(self):
        """Waits until all changes are on the screen."""
        self.evaluate("new Promise(done =>"
                      " requestAnimationFrame(() => requestAnimationFrame(done)))")

    def screenshot(self, folder, name):
        if folder:
            self.wait_for_frame()
            image = self.call("Page.captureScreenshot")["data"]
            (folder / f"{name}.png").write_bytes(base64.b64decode(image))

    def close(self):
        self.call("Browser.close")
        self.process.wait()


def expect(actual, expected, what):
    if actual != expected:
        raise AssertionError(f"{what}: expected {expected!r}, got {actual!r}")


def wait_for(browser, script, expected):
    """Waits until a script on the page returns the expected value."""
    deadline = time.monotonic() + 60
    while (actual := browser.evaluate(script)) != expected:
        if time.monotonic() > deadline:
            expect(actual, expected, script)
        time.sleep(0.02)


def parse_options(parser):
    """Parses the arguments of a test, with those that all tests share."""
    parser.add_argument("--browser", default=shutil.which("chromium"))
    parser.add_argument("--screenshots", type=Path)
    options = parser.parse_args()
    if not options.browser:
        sys.exit("chromium is not in the path; use --browser PATH")
    if options.screenshots:
        options.screenshots.mkdir(parents=True, exist_ok=True)
    return options


def run_checks(options, checks, own_server=None):
    """Runs each check with a browser. Pages may fetch from their own server only."""
    browser = Browser(options.browser)
    try:
        for check in checks:
            print(check.__name__.replace("_", " "))
            check(browser, options)
            allowed = f"The page fetches {own_server}" if own_server else None
            errors = [e for e in browser.errors if not (allowed and str(e).startswith(allowed))]
            if errors:
                sys.exit(f"errors on the page's console: {errors}")
    finally:
        browser.close()
    print("all checks passed")
