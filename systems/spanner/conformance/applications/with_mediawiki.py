"""Installs MediaWiki, edits pages concurrently, and searches them through its API."""

import os
import secrets
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import requests
from servers import database, free_port, server

PAGES = 8
EDITORS = 4
WIKI = Path(os.environ["INSTALLED"]) / "usr/share/mediawiki"
PORT = free_port()
URL = f"http://127.0.0.1:{PORT}"
SETTINGS = Path("LocalSettings.php").resolve()
VARIABLES = os.environ | {"MW_CONFIG_FILE": str(SETTINGS), "PHP_CLI_SERVER_WORKERS": str(EDITORS)}
PACKAGES = "php-cli php-intl php-mbstring php-pgsql php-xml"
# MediaWiki calls no other host, and writes nothing into its installation.
MORE_SETTINGS = """
$wgPingback = false;
$wgCacheDirectory = __DIR__ . '/cache';
$wgRateLimits = [];
$wgShowExceptionDetails = true;
"""


def maintain(script: str, *arguments: str) -> None:
    command = ["php", WIKI / "maintenance" / script, *arguments]
    subprocess.run(command, check=True, env=VARIABLES)


def api(action: str, **parameters: str) -> dict:
    response = requests.post(f"{URL}/api.php", {"action": action, "format": "json", **parameters})
    assert response.ok and "error" not in response.json(), response.text
    return response.json()[action]


def edit(number: int) -> None:
    animal = "Cats are sleeping" if number % 2 == 0 else "Dogs bark"
    for text in ["A draft.", f"{animal} near [[Page 0]]. [[Category:Pets]]"]:
        # An anonymous editor has this token.
        assert api("edit", title=f"Page {number}", text=text, token="+\\")["result"] == "Success"


def titles(name: str, **parameters: str) -> set[str]:
    return {page["title"] for page in api("query", list=name, **parameters)[name]}


def main() -> None:
    if not shutil.which("php"):
        sys.exit(f"PHP is missing. On Debian 12, run: apt-get install {PACKAGES}")
    with database("wiki"):
        options = ["--dbtype=postgres", "--dbserver=127.0.0.1", f"--dbport={os.environ['PGPORT']}"]
        options += ["--dbname=wiki", "--dbuser=postgres", "--dbpass=", "--confpath=."]
        options += [f"--server={URL}", "--scriptpath=", f"--pass={secrets.token_hex(12)}"]
        maintain("install.php", *options, "Pets", "admin")
        with SETTINGS.open("a") as settings:
            settings.write(MORE_SETTINGS)
        maintain("update.php", "--quick")
        with server(["php", "-S", f"127.0.0.1:{PORT}", "-t", WIKI], f"{URL}/api.php", VARIABLES):
            with ThreadPoolExecutor(EDITORS) as pool:
                list(pool.map(edit, range(PAGES)))
            maintain("runJobs.php")
            pages = [f"Page {number}" for number in range(PAGES)]
            assert titles("categorymembers", cmtitle="Category:Pets") == set(pages)
            assert titles("backlinks", bltitle="Page 0") >= set(pages[1:])
            assert titles("search", srsearch="cat sleeps", srwhat="text") == set(pages[::2])
            assert titles("recentchanges", rclimit="100") >= set(pages)
            history = requests.get(f"{URL}/index.php?title=Page_1&action=history")
            assert history.ok and history.text.count("data-mw-revid") >= 2, history.text
    print(f"{EDITORS} editors write {PAGES} pages, and find them by their words")


main()
