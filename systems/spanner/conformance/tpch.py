"""Runs the 22 queries of TPC-H on Synod and on PostgreSQL, and compares their results.

tpch.py SYNOD_PORT POSTGRES_PORT GENERATOR [SCALE]

GENERATOR is `tpchgen-cli` from PyPI. It also fails if a plan of Synod does far more work
than the data has rows. Both have the primary keys, and an index on `l_partkey`.
"""

import pathlib
import subprocess
import sys
import tempfile
import time
from typing import Any

import psycopg
from responses import connect, respond

Connection = psycopg.Connection[Any]
Node = dict[str, Any]

MONEY = "numeric(15, 2)"
TABLES = {
    "region": "r_regionkey int PRIMARY KEY, r_name char(25), r_comment varchar(152)",
    "nation": "n_nationkey int PRIMARY KEY, n_name char(25), n_regionkey int, n_comment text",
    "part": f"""p_partkey int PRIMARY KEY, p_name varchar(55), p_mfgr char(25), p_brand char(10),
        p_type varchar(25), p_size int, p_container char(10), p_retailprice {MONEY},
        p_comment text""",
    "supplier": f"""s_suppkey int PRIMARY KEY, s_name char(25), s_address varchar(40),
        s_nationkey int, s_phone char(15), s_acctbal {MONEY}, s_comment text""",
    "partsupp": f"""ps_partkey int, ps_suppkey int, ps_availqty int, ps_supplycost {MONEY},
        ps_comment text, PRIMARY KEY (ps_partkey, ps_suppkey)""",
    "customer": f"""c_custkey int PRIMARY KEY, c_name varchar(25), c_address varchar(40),
        c_nationkey int, c_phone char(15), c_acctbal {MONEY}, c_mktsegment char(10),
        c_comment text""",
    "orders": f"""o_orderkey int PRIMARY KEY, o_custkey int, o_orderstatus char(1),
        o_totalprice {MONEY}, o_orderdate date, o_orderpriority char(15), o_clerk char(15),
        o_shippriority int, o_comment text""",
    "lineitem": f"""l_orderkey int, l_partkey int, l_suppkey int, l_linenumber int,
        l_quantity {MONEY}, l_extendedprice {MONEY}, l_discount {MONEY}, l_tax {MONEY},
        l_returnflag char(1), l_linestatus char(1), l_shipdate date, l_commitdate date,
        l_receiptdate date, l_shipinstruct char(25), l_shipmode char(10), l_comment text,
        PRIMARY KEY (l_orderkey, l_linenumber)""",
}

# A plan may handle this many times the rows of all tables. A quadratic one is far above that.
MAX_WORK = 8


def load(databases: list[Connection], program: str, scale: str) -> dict[str, int]:
    """Creates and fills the tables, and returns their numbers of rows."""
    counts = {}
    with tempfile.TemporaryDirectory() as folder:
        generator = [program, "tbl", "--scale-factor", scale, "--output-dir", folder]
        subprocess.run(generator, check=True, capture_output=True)
        for table, columns in TABLES.items():
            rows = pathlib.Path(folder, f"{table}.tbl").read_text().replace("|\n", "\n")
            counts[table] = rows.count("\n")
            for db in databases:
                db.execute(f"DROP TABLE IF EXISTS {table}; CREATE TABLE {table} ({columns})")
                with db.cursor().copy(f"COPY {table} FROM STDIN (DELIMITER '|')") as copy:
                    copy.write(rows)
                db.execute(f"ANALYZE {table}")
    return counts


def work(node: Node, counts: dict[str, int]) -> int:
    """Returns the rows that a plan has returned, scanned or paired, over all its nodes."""
    inputs = node.get("Plans", [])
    loops = node.get("Actual Loops", 0)
    rows = max(node.get("Actual Rows", 0), 1)
    if node["Node Type"].startswith("Seq Scan on "):
        rows = counts[node["Node Type"].split()[-1]]
    elif node["Node Type"].startswith("Nested Loop"):
        rows = inputs[0]["Actual Rows"] * inputs[1]["Actual Rows"]
    return int(rows * loops) + sum(work(child, counts) for child in inputs)


def timed(db: Connection, query: str) -> tuple[object, float]:
    began = time.monotonic()
    response, _ = respond(db, query, True)
    return response, time.monotonic() - began


def main(own_port: str, peer_port: str, generator: str, scale: str = "0.01") -> bool:
    own, peer = connect(own_port), connect(peer_port)
    counts = load([own, peer], generator, scale)
    queries = pathlib.Path(__file__).with_name("tpch.sql").read_text().split("\n\n")[1:]
    # Without this index, PostgreSQL scans the largest table for each row in queries 17 and 20.
    for db in own, peer:
        db.execute("CREATE INDEX ON lineitem (l_partkey)")
    failures = 0
    for number, query in enumerate(queries, 1):
        found, own_time = timed(own, query)
        expected, peer_time = timed(peer, query)
        [(plan,)] = own.execute(f"EXPLAIN (ANALYZE, TIMING OFF, FORMAT JSON) {query}").fetchall()
        ratio = work(plan[0]["Plan"], counts) / sum(counts.values())
        is_same = found == expected and not isinstance(found, str)
        failures += not is_same or ratio > MAX_WORK
        print(
            f"{number:2}: {'same' if is_same else 'OTHER'} result, {ratio:.1f} times the data, "
            f"{own_time:.3f} s, PostgreSQL {peer_time:.3f} s",
            flush=True,
        )
    for db in own, peer:
        db.execute(f"DROP TABLE {', '.join(TABLES)}")
    print(f"{len(queries)} queries, {failures} failures")
    return failures > 0 or len(queries) != 22


sys.exit(main(*sys.argv[1:]))
