"""Moves a database from PostgreSQL with pg_dump and pg_restore, uses it, and moves it back."""

import re
import sys

from clients import LAST_NODE, OWN, PEER, difference, load_schema, psql, run

# The new rows show that the sequences, the defaults and the triggers have moved too.
WRITES = """
INSERT INTO customers (email) VALUES ('new@example.org');
INSERT INTO orders (customer, total) VALUES (currval('customers_id_seq'), 7);
"""
RELATIONS = """
SELECT format('%I.%I', nspname, relname) FROM pg_class JOIN pg_namespace n ON n.oid = relnamespace
WHERE nspname IN ('public', 'store') AND relkind IN ('r', 'p', 'v', 'm') ORDER BY 1
"""


def sort_lines(text: str) -> str:
    return "".join(sorted(text.splitlines(keepends=True)))


def rows(port: str) -> str:
    names = psql(PEER, "-c", RELATIONS).split()
    copies = (psql(port, "-c", f"COPY (SELECT * FROM {name}) TO STDOUT") for name in names)
    return "".join(map(sort_lines, copies))


def dump(port: str) -> str:
    """Returns a plain dump with sorted rows, and without its versions and its random key."""
    text = re.sub(r"(?m)^(-- Dumped |\\restrict |\\unrestrict ).*\n", "", run("pg_dump", port))
    return re.sub(r"(?ms)(?<=FROM stdin;\n).*?(?=^\\\.$)", lambda it: sort_lines(it[0]), text)


def compare(subject: str, expected: str, found: str) -> None:
    if found != expected:
        sys.exit(f"{difference(expected, found)}\n{subject} differ")


def main() -> None:
    load_schema(PEER)
    run("pg_dump", PEER, "--format=custom", "--file=in.dump")
    run("pg_restore", OWN, "--dbname=postgres", "in.dump")
    compare("the rows after the restore", rows(PEER), rows(OWN))
    for port in OWN, PEER:
        psql(port, "-c", WRITES)
    expected_rows = rows(PEER)
    expected_dump = dump(PEER)
    compare("the rows after the writes", expected_rows, rows(OWN))

    run("pg_dump", LAST_NODE, "--format=custom", "--file=out.dump")
    run("pg_restore", PEER, "--dbname=postgres", "--clean", "--single-transaction", "out.dump")
    compare("the rows after the way back", expected_rows, rows(PEER))
    compare("PostgreSQL's dumps before and after the way back", expected_dump, dump(PEER))

    run("pg_dump", PEER, "--clean", "--if-exists", "--file=in.sql")
    psql(OWN, "-f", "in.sql")
    compare("the rows after the plain restore", expected_rows, rows(OWN))
    compare("the dumps of the two servers", expected_dump, dump(OWN))
    print(f"dumps of {len(expected_dump.splitlines())} lines are equal in both directions")


main()
