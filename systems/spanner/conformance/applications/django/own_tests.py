"""Runs modules of the tests of Django's ORM, or those that the arguments name."""

import os
import re
import subprocess
import sys
from pathlib import Path

REQUIRED_SHARE = 0.98
MODULES = """
aggregation aggregation_regress annotations basic bulk_create constraints custom_pk dates datetimes
db_functions delete distinct_on_fields expressions expressions_case expressions_window
field_defaults filtered_relation get_or_create indexes introspection lookup many_to_many many_to_one
model_fields model_inheritance one_to_one ordering prefetch_related queries raw_query schema
select_for_update select_related timezones transactions update
"""
# The tests run in the database `postgres`. The few that need a second one get the peer's.
SETTINGS = f"""
STOCK = dict(ENGINE="django.db.backends.postgresql", NAME="postgres", TEST=dict(NAME="postgres"))
DATABASES = dict(default=STOCK, other=dict(STOCK, PORT={os.environ["PEER_PORT"]}))
SECRET_KEY = "only for this test"
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
DEFAULT_AUTO_FIELD = "django.db.models.AutoField"
USE_TZ = False
"""


def run(modules: list[str]) -> tuple[int, int]:
    """Returns the numbers of tests that have run, without the skipped ones, and have failed."""
    command = [sys.executable, "-X", f"pycache_prefix={sys.pycache_prefix}"]
    command += [f"{os.environ['INSTALLED']}/django-source/tests/runtests.py", *modules]
    command += ["--settings=synod_settings", "--noinput", "--keepdb", "--parallel=1"]
    variables = os.environ | {"PYTHONPATH": os.getcwd()}
    result = subprocess.run(command, env=variables, stderr=subprocess.PIPE, text=True, check=False)
    print(result.stderr)
    summary = re.search(r"(?m)^Ran (\d+) tests? in .*\n\n(OK|FAILED)(.*)", result.stderr)
    if not summary:
        sys.exit("the tests have not run to their end")
    # The tests of a class whose setup fails are in neither number of the summary.
    if "ERROR: setUpClass" in result.stderr:
        sys.exit(f"{summary[0]}\nthe setup of a class has failed, so its tests have not run")
    counts = {name: int(count) for name, count in re.findall(r"(\w[\w ]*)=(\d+)", summary[3])}
    failed = counts.get("failures", 0) + counts.get("errors", 0)
    return int(summary[1]) - counts.get("skipped", 0), failed


def main() -> None:
    Path("synod_settings.py").write_text(SETTINGS)
    total, failed = run(sys.argv[1:] or MODULES.split())
    print(f"{total - failed} of {total} tests pass")
    sys.exit(total == 0 or total - failed < REQUIRED_SHARE * total)


main()
