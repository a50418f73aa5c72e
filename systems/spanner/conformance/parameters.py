"""Prepares statements with an untyped parameter on Synod and on PostgreSQL, and compares them.

parameters.py SYNOD_PORT POSTGRES_PORT

A parameter gets its type from its first use, in PostgreSQL's order of analysis. So each form is
tried with the parameter in each of its places, and with different uses in each pair of places.
The name of each type is also called as a function, with literals and with a parameter.
"""

import itertools
import sys
from collections import Counter
from pathlib import Path
from typing import Any

import psycopg
from responses import connect, respond, summarize

SCHEMA = """
    CREATE SCHEMA parameters;
    SET search_path = parameters;
    CREATE TABLE t (k int PRIMARY KEY, a bigint, n numeric, s varchar(9), at timestamp, l int[]);
    CREATE UNIQUE INDEX ON t (a) WHERE k > 2;
    INSERT INTO t VALUES (1, 2, 2.5, '2', '2024-01-02 15:30', '{1,2}'), (2, 3, 2, 'b', NULL, NULL);
    CREATE VIEW v AS SELECT * FROM t;
    CREATE FUNCTION f(x int, y bigint) RETURNS bigint RETURN x + y;
    CREATE PROCEDURE p(x int, y bigint) LANGUAGE sql AS 'UPDATE t SET a = x + y';
"""
BARE, NARROW, WIDE = "$1", "$1::int2::int", "$1::float8::int"
PAIRS = [(NARROW, WIDE), (BARE, NARROW), (NARROW, BARE), (BARE, BARE)]
# Each release runs some statements in which PostgreSQL finds no type, or two.
AMBIGUOUS = ("42P08", "42P18")
# PostgreSQL finds a type for which an operator is missing. Synod finds these types.
RELEASED = {
    "SELECT concat(2, s), format('%s', 2), s || $1, json_build_array(2) FROM t WHERE a = $1": [20],
    "UPDATE t SET s = 2, a = k + $1 RETURNING $1": [23],
}
MIN_EQUAL = 1561
TYPES = "SELECT typname FROM pg_type WHERE typnamespace = 11 AND typtype IN ('b', 'r') ORDER BY 1"
VALUES = [
    "1", "ab", "t", "101", "1.5", "pg_class", "int4", "{1,2}", "[1,2]", "3 days", "2:30 pm",
    "23:30-05", "2024-01-01", "2024-01-01 23:30-05", "[2024-01-01,2024-01-02]", "10.1.2.3/8",
    "192.168.1.0", "08:00:2b:01:02:03", "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11",
]  # fmt: skip
# PostgreSQL gives this parameter the type `macaddr8`, which Synod lacks.
OTHER_PARAMETER = "macaddr"
MIN_EQUAL_CALLS = 339


def statements(form):
    """Yields a form with the parameter in one or two of its places, and 2 in the others."""
    places = range(form.count("#"))
    choices = [{place: BARE} for place in places] or [{}]
    for pair in itertools.combinations(places, 2):
        choices += [dict(zip(pair, uses, strict=True)) for uses in PAIRS]
    for uses in choices:
        yield form.replace("#", "{}").format(*(uses.get(place, "2") for place in places))


def outcome(db, text):
    """Returns the SQLSTATE of Parse, or else the parameters' types, the result and the table."""
    parsed, _ = summarize(db.pgconn.prepare(b"", text.encode()), False)
    if isinstance(parsed, str):
        return parsed
    described = db.pgconn.describe_prepared(b"")
    types = [described.param_type(place) for place in range(described.nparams)]
    db.pgconn.exec_(b"BEGIN")
    result, _ = summarize(db.pgconn.exec_params(text.encode(), [b"2"] * len(types)), False)
    table, _ = respond(db, "TABLE t", False)
    db.pgconn.exec_(b"ROLLBACK")
    return types, result, table


def call(db: psycopg.Connection[Any], text: str, value: str | None = None) -> Any:
    """Returns the SQLSTATE of a call, or else the types of its parameters and its result."""
    if value is None:
        return respond(db, text, False)[0]
    result, _ = summarize(db.pgconn.exec_params(text.encode(), [value.encode()]), False)
    if isinstance(result, str):
        return result
    db.pgconn.prepare(b"", text.encode())
    return db.pgconn.describe_prepared(b"").param_type(0), result


def compare_type_calls(own: psycopg.Connection[Any], peer: psycopg.Connection[Any]) -> Counter[str]:
    """Counts the outcomes. Where PostgreSQL rejects a parameter, the cast of the releases runs."""
    counts: Counter[str] = Counter()
    for (name,), value in itertools.product(own.execute(TYPES).fetchall(), VALUES):
        cast_text = f'SELECT \'{value}\'::"{name}" AS "{name}"'
        cast, peer_cast = (call(db, cast_text) for db in (own, peer))
        for argument, parameter in ((f"'{value}'", None), ("$1", value)):
            text = f'SELECT "{name}"({argument})'
            found, expected = (call(db, text, parameter) for db in (own, peer))
            if isinstance(found, str) and isinstance(expected, str):
                kind = "calls rejected by both"
            elif found == expected:
                kind = "equal calls"
            elif found == "0A000":
                kind = "refused calls"
            elif not parameter and (found, expected) == (cast, peer_cast):
                kind = "calls whose cast differs too"
            elif parameter and isinstance(expected, str) and found[1] == cast:
                kind = "calls as released"
            elif parameter and name == OTHER_PARAMETER and found[1] == expected[1]:
                kind = "calls with another parameter"
            else:
                kind = "different"
                print(f"{text} with {value}\n  Synod:      {found}\n  PostgreSQL: {expected}")
            counts[kind] += 1
    return counts


def main(own_port, peer_port):
    servers = connect(own_port), connect(peer_port)
    for db in servers:
        db.execute(SCHEMA)
    counts = compare_type_calls(*servers)
    for form in Path(__file__).with_suffix(".txt").read_text().splitlines():
        for text in statements(form):
            found, expected = (outcome(db, text) for db in servers)
            if found == expected:
                counts["rejected by both" if isinstance(found, str) else "equal"] += 1
            elif expected in AMBIGUOUS:
                counts["ambiguous"] += 1
            elif expected == "42883" and found[0] == RELEASED.get(text):
                counts["as released"] += 1
            else:
                counts["different"] += 1
                print(f"{text}\n  Synod:      {found}\n  PostgreSQL: {expected}")
    for db in servers:
        db.execute("DROP SCHEMA parameters CASCADE")
    print(", ".join(f"{count} {kind}" for kind, count in counts.items()))
    is_short = counts["equal"] < MIN_EQUAL or counts["equal calls"] < MIN_EQUAL_CALLS
    return counts["different"] > 0 or is_short


sys.exit(main(*map(int, sys.argv[1:])))
