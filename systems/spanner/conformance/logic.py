"""Runs the scripts in logic/ on Synod and on PostgreSQL, and compares each response.

logic.py SYNOD_PORT POSTGRES_PORT

A script has one statement on each line, and drops what it creates. The order of rows counts if the
statement has ORDER BY. Of an error, only the SQLSTATE counts.
"""

import pathlib
import sys

from responses import connect, respond

count, differences = 0, 0
for script in sorted(pathlib.Path(__file__).with_name("logic").glob("*.sql")):
    with connect(sys.argv[1]) as own, connect(sys.argv[2]) as peer:
        for number, text in enumerate(script.read_text().splitlines(), 1):
            if not text or text.startswith("--"):
                continue
            responses = (respond(db, text, "ORDER BY" in text) for db in (own, peer))
            (found, message), (expected, _) = responses
            count += 1
            if found != expected:
                differences += 1
                print(f"{script.name}:{number}: {text}")
                print(f"  Synod:      {found} {message}\n  PostgreSQL: {expected}\n")
print(f"{count} statements, {differences} differences")
sys.exit(differences > 0 or count == 0)
