"""Compares stories of concurrent transactions with PostgreSQL, and checks invariants under load.

isolation.py POSTGRES_PORT PORT...

A story has one step on each line: the letter of a client and its statement. After a letter with
`&` the statement must wait for a lock. A letter alone takes the response to that statement.
"""

import concurrent.futures
import contextlib
import random
import sys
import time
from collections.abc import Callable
from typing import Any

import psycopg
from responses import connect, drop_all, respond

Connection = psycopg.Connection[Any]

# The seconds between two looks at a running statement, and after which it counts as stuck.
POLL_INTERVAL = 0.02
PATIENCE = 60.0
CLIENTS = 4
ROUNDS = 25
RESET_RETRIES = 3
COMMITTED = ["read committed"]
WEAK = [*COMMITTED, "repeatable read"]
ALL = [*WEAK, "serializable"]
SCHEMA = """
    CREATE SEQUENCE IF NOT EXISTS numbers;
    CREATE TABLE t (k int PRIMARY KEY, v int, u int UNIQUE);
    CREATE TABLE child (k int PRIMARY KEY, p int REFERENCES t ON DELETE CASCADE);
    CREATE TABLE late (k int PRIMARY KEY, p int REFERENCES t (u) DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE seats (k int PRIMARY KEY, n int UNIQUE DEFERRABLE INITIALLY DEFERRED);
    CREATE TABLE jobs (k int, v int) PARTITION BY LIST (k);
    CREATE TABLE first_jobs PARTITION OF jobs FOR VALUES IN (1);
    CREATE TABLE other_jobs (v int, k int);
    ALTER TABLE jobs ATTACH PARTITION other_jobs DEFAULT"""
ROWS = """
    DELETE FROM seats; DELETE FROM jobs; INSERT INTO jobs VALUES (1, 1), (2, 2), (3, 3);
    DELETE FROM late; DELETE FROM t; INSERT INTO t VALUES (1, 10, 1), (2, 20, 2), (3, 30, 3)"""
STORIES = [
    (WEAK, """a BEGIN
        a LOCK seats IN ACCESS SHARE MODE
        b CREATE INDEX seat_numbers ON seats (n)
        b& TRUNCATE seats
        a COMMIT
        b
        b DROP INDEX seat_numbers
        a BEGIN
        a LOCK seats IN ROW EXCLUSIVE MODE
        b& CREATE INDEX seat_numbers ON seats (n)
        a COMMIT
        b
        b DROP INDEX seat_numbers
        b BEGIN
        b ALTER TABLE seats ADD note text
        a BEGIN
        a LOCK seats IN ACCESS SHARE MODE NOWAIT
        a ROLLBACK
        b ROLLBACK"""),
    (COMMITTED, """a BEGIN
        a INSERT INTO t VALUES (4, 0, 4)
        b BEGIN
        b& INSERT INTO t VALUES (4, 1, 4) ON CONFLICT DO NOTHING
        a COMMIT
        b
        c SELECT k FROM t WHERE k = 4 FOR UPDATE NOWAIT
        b COMMIT"""),
    (COMMITTED, """a BEGIN
        a DELETE FROM t WHERE k = 1
        b& INSERT INTO t VALUES (1, 0, 7) ON CONFLICT DO NOTHING
        c& INSERT INTO t VALUES (7, 0, 1) ON CONFLICT (u) DO NOTHING
        a COMMIT
        b
        c"""),
    (COMMITTED, """a BEGIN ISOLATION LEVEL SERIALIZABLE
        a UPDATE t SET u = 7 WHERE k = 1
        b& INSERT INTO t VALUES (7, 0, 1) ON CONFLICT DO NOTHING
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        a DELETE FROM t WHERE k = 1
        b BEGIN
        b& INSERT INTO t VALUES (1, 0, 7) ON CONFLICT DO NOTHING
        a ROLLBACK
        b
        a BEGIN
        a SELECT k FROM t WHERE k < 3 FOR UPDATE
        b INSERT INTO t VALUES (2, 0, 7) ON CONFLICT DO NOTHING
        a DELETE FROM t WHERE k = 1
        a COMMIT
        b COMMIT"""),
    (ALL, """a BEGIN
        a SAVEPOINT s
        a UPDATE t SET v = 0 WHERE k = 1
        a SELECT nextval('numbers') > 0
        a ROLLBACK TO s
        b SELECT k FROM t WHERE k = 1 FOR UPDATE NOWAIT
        b& ALTER SEQUENCE numbers RESTART
        a UPDATE t SET v = 0 WHERE k = 2
        a COMMIT
        b"""),
    (ALL, """a BEGIN
        a SAVEPOINT s
        a UPDATE t SET v = 0 WHERE k = 1
        a CREATE TABLE other (k int)
        a SELECT nextval('numbers') > 0
        a ROLLBACK TO s
        b SELECT k FROM t WHERE k = 1 FOR UPDATE NOWAIT
        b CREATE TABLE other (v int)
        b DROP TABLE other
        b& ALTER SEQUENCE numbers RESTART
        a UPDATE t SET v = 0 WHERE k = 2
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        b BEGIN
        a INSERT INTO seats VALUES (1, 7)
        b INSERT INTO seats VALUES (2, 7)
        a COMMIT
        b COMMIT
        a TABLE seats"""),
    (WEAK, """a BEGIN
        a SET CONSTRAINTS ALL IMMEDIATE
        a INSERT INTO seats VALUES (1, 7)
        b& INSERT INTO seats VALUES (2, 7)
        a COMMIT
        b"""),
    (COMMITTED, """a INSERT INTO seats VALUES (1, 7)
        a BEGIN
        a DELETE FROM seats
        b& INSERT INTO seats VALUES (2, 7)
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        a UPDATE jobs SET v = 20 WHERE k = 2
        b SELECT * FROM jobs WHERE k > 1 ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED
        b BEGIN
        b& UPDATE jobs SET v = v + 1 WHERE k = 2 RETURNING *
        a COMMIT
        b
        b COMMIT"""),
    (WEAK, """a BEGIN
        a UPDATE t SET v = 11 WHERE k = 1
        a DELETE FROM t WHERE k = 2
        b BEGIN
        b& MERGE INTO t USING generate_series(1, 2) s ON k = s \
        WHEN MATCHED AND v = 10 THEN DELETE WHEN MATCHED THEN UPDATE SET v = v + 1 \
        WHEN NOT MATCHED THEN INSERT VALUES (s, 0, s)
        a COMMIT
        b
        b COMMIT"""),
    (ALL, """a BEGIN
        a SELECT * FROM t
        b UPDATE t SET v = 0
        a SELECT * FROM t
        a COMMIT"""),
    (WEAK, """a BEGIN
        b BEGIN
        a UPDATE t SET v = v + 1 WHERE k = 1
        b& UPDATE t SET v = v + 1 WHERE u = 1 RETURNING v
        a COMMIT
        b
        b COMMIT"""),
    (WEAK, """a BEGIN
        a UPDATE t SET v = v + 10
        b BEGIN
        b& DELETE FROM t WHERE v = 20
        a COMMIT
        b
        b COMMIT"""),
    (COMMITTED, """a BEGIN
        a UPDATE t SET k = 7 WHERE k = 1
        b& UPDATE t SET v = v + 1 WHERE v = 10
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        a INSERT INTO t VALUES (4, 0, 4)
        b& INSERT INTO t VALUES (5, 0, 4)
        a COMMIT
        b"""),
    (COMMITTED, """a BEGIN
        a INSERT INTO t VALUES (4, 0, 4)
        b& INSERT INTO t VALUES (5, 0, 4) ON CONFLICT (u) DO UPDATE SET v = t.v + 1
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        a INSERT INTO child VALUES (1, 1)
        b UPDATE t SET v = 0 WHERE k = 1
        b BEGIN
        b& DELETE FROM t WHERE k = 1
        a COMMIT
        b
        b COMMIT
        a SELECT * FROM child"""),
    (ALL, """a BEGIN
        a INSERT INTO child VALUES (1, 1)
        b BEGIN
        b UPDATE t SET v = 0 WHERE k = 1
        a INSERT INTO child VALUES (2, 1)
        b COMMIT
        b BEGIN
        b& SELECT k FROM t WHERE k = 1 FOR UPDATE
        a COMMIT
        b
        b COMMIT"""),
    (WEAK, """a BEGIN
        a DELETE FROM t WHERE k = 1
        b BEGIN
        b& INSERT INTO child VALUES (1, 1)
        a COMMIT
        b
        b COMMIT"""),
    (ALL, """a BEGIN
        a SELECT k FROM (SELECT * FROM t) z ORDER BY v LIMIT 1 FOR UPDATE SKIP LOCKED
        b SELECT k FROM (SELECT * FROM t) z ORDER BY v LIMIT 1 FOR UPDATE SKIP LOCKED
        a COMMIT"""),
    (ALL, """a BEGIN
        b BEGIN
        a SELECT k FROM t ORDER BY v LIMIT 1 FOR UPDATE SKIP LOCKED
        b SELECT k FROM t ORDER BY v LIMIT 1 FOR UPDATE SKIP LOCKED
        c SELECT k FROM t FOR UPDATE SKIP LOCKED
        c SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        c SET lock_timeout = 50
        c UPDATE t SET v = 0 WHERE k = 2
        a COMMIT
        b COMMIT"""),
    (WEAK, """a BEGIN
        a SELECT k FROM t WHERE k = 1 FOR KEY SHARE
        b SELECT k FROM t WHERE k = 1 FOR NO KEY UPDATE NOWAIT
        b SELECT k FROM t WHERE k = 1 FOR UPDATE NOWAIT
        b& UPDATE t SET u = 9 WHERE k = 1
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        b BEGIN
        a UPDATE t SET v = 1 WHERE k = 1
        b UPDATE t SET v = 2 WHERE k = 3
        b& UPDATE t SET v = 2 WHERE k = 1
        a UPDATE t SET v = 1 WHERE k = 3
        b
        a COMMIT
        b COMMIT"""),
    (ALL, """a LOCK t
        a BEGIN
        a LOCK t IN SHARE MODE
        b BEGIN
        b LOCK t IN SHARE MODE NOWAIT
        b LOCK t IN ROW EXCLUSIVE MODE NOWAIT
        b ROLLBACK
        b& INSERT INTO t VALUES (4, 0, 4)
        a COMMIT
        b"""),
    (ALL, """a BEGIN
        a INSERT INTO late VALUES (1, 4)
        a INSERT INTO t VALUES (4, 0, 4)
        a COMMIT
        a BEGIN
        a DELETE FROM t WHERE k = 4
        a COMMIT
        a INSERT INTO late VALUES (2, 5)
        a BEGIN
        a INSERT INTO late VALUES (2, 5)
        a SAVEPOINT s
        a SET CONSTRAINTS ALL IMMEDIATE
        a ROLLBACK TO s
        a DELETE FROM late WHERE k = 2
        a SET CONSTRAINTS late_p_fkey IMMEDIATE
        a INSERT INTO late VALUES (2, 5)
        a COMMIT"""),
    (ALL, """a SELECT pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_lock_shared(2, 3)
        b SELECT pg_try_advisory_lock(1), pg_try_advisory_xact_lock_shared(2, 3)
        b BEGIN
        b& SELECT pg_advisory_xact_lock(1)
        a UPDATE t SET v = 0
        a SELECT pg_advisory_unlock(1), pg_advisory_unlock(1), pg_advisory_unlock(1)
        b
        c SELECT pg_try_advisory_lock_shared(1), pg_try_advisory_lock(2, 3)
        b COMMIT
        a SELECT pg_advisory_unlock_all()
        c SELECT pg_try_advisory_lock_shared(1), pg_try_advisory_lock(2, 3)
        c SELECT pg_advisory_unlock_all()"""),
    (ALL, """a BEGIN
        a UPDATE t SET v = 1 WHERE k = 1
        a SAVEPOINT s
        a SELECT k FROM t WHERE k = 3 FOR UPDATE
        a SELECT pg_advisory_xact_lock(1)
        a LOCK seats
        b& SELECT k FROM t WHERE k = 3 FOR UPDATE
        c& INSERT INTO seats VALUES (1, 1)
        a ROLLBACK TO s
        b
        c
        b SELECT pg_try_advisory_xact_lock(1)
        b SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        a UPDATE t SET v = 2 WHERE k = 2
        b SELECT k FROM t WHERE k = 3 FOR SHARE NOWAIT
        a COMMIT"""),
    (WEAK, """a BEGIN
        a DECLARE jobs CURSOR FOR SELECT k, v FROM t ORDER BY k FOR UPDATE
        a FETCH jobs
        a UPDATE t SET v = 1 WHERE k = 1
        b SELECT k FROM t WHERE k = 2 FOR UPDATE NOWAIT
        b UPDATE t SET v = 0 WHERE k = 3
        a FETCH ALL jobs
        a COMMIT"""),
    (COMMITTED, """a CREATE OR REPLACE FUNCTION impatient() RETURNS int SET lock_timeout = 50 \
            RETURN (SELECT k FROM t WHERE k = 1 FOR UPDATE)
        a BEGIN
        a UPDATE t SET v = 1 WHERE k = 1
        b SELECT impatient()
        b SHOW lock_timeout
        a COMMIT
        a BEGIN
        a UPDATE t SET v = 1 WHERE k = 2
        b& UPDATE t SET v = impatient() WHERE k = impatient() + 1
        a COMMIT
        b"""),
    (WEAK, """a BEGIN
        a UPDATE t SET v = 1 WHERE k = 1
        a SAVEPOINT s
        a UPDATE t SET v = 1 WHERE k IN (1, 3)
        a INSERT INTO t VALUES (4, 0, 4)
        a SELECT pg_advisory_xact_lock(1)
        b& SELECT k FROM t WHERE k = 3 FOR UPDATE
        a ROLLBACK TO s
        b
        b INSERT INTO t VALUES (5, 0, 4)
        b SELECT pg_try_advisory_xact_lock(1)
        b SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        a LOCK t IN EXCLUSIVE MODE
        b& DELETE FROM t WHERE k = 2
        a SELECT 1 / 0
        b
        a ROLLBACK TO s
        a COMMIT"""),
    (WEAK, """a BEGIN
        b BEGIN
        a SELECT k FROM t WHERE k = 1 FOR UPDATE
        b UPDATE t SET v = 2 WHERE k = 2
        b SAVEPOINT s
        b UPDATE t SET v = 2 WHERE k = 3
        b& UPDATE t SET v = 2 WHERE k = 1
        a SELECT k FROM t WHERE k = 3 FOR UPDATE
        b
        b ROLLBACK TO s
        a COMMIT
        b UPDATE t SET v = 3 WHERE k <> 2
        b COMMIT"""),
    (ALL, """a SELECT pg_advisory_lock(-5), pg_advisory_lock_shared(1, -2)
        b& SELECT pg_advisory_lock(1, -2)
        c SELECT classid, objid, objsubid, mode, granted FROM pg_locks WHERE locktype = 'advisory'
        c SELECT query, state, wait_event FROM pg_stat_activity WHERE pg_blocking_pids(pid) <> '{}'
        c SELECT pg_cancel_backend(pid) FROM pg_locks WHERE NOT granted
        b
        a SELECT pg_advisory_unlock_all()
        a BEGIN
        a LOCK t IN SHARE MODE
        b BEGIN
        b& LOCK t IN SHARE ROW EXCLUSIVE MODE
        c SELECT mode, granted FROM pg_locks WHERE relation = 't'::regclass AND mode ~ '^Share'
        c SELECT pg_terminate_backend(pid) FROM pg_locks WHERE NOT granted
        a COMMIT"""),
    (ALL, """a SELECT pg_advisory_lock(1), pg_advisory_lock_shared(1)
        b& SELECT pg_advisory_lock_shared(1)
        a SELECT pg_advisory_unlock(1)
        b
        b SELECT pg_advisory_unlock_all(), pg_try_advisory_lock(1)
        a BEGIN
        a SELECT pg_advisory_xact_lock(1)
        b SELECT pg_try_advisory_xact_lock_shared(1)
        a ROLLBACK
        b SELECT pg_try_advisory_xact_lock_shared(1)
        a BEGIN
        a SELECT pg_advisory_xact_lock(1)
        b& SELECT pg_advisory_xact_lock_shared(1)
        a SELECT 1 / 0
        b
        a ROLLBACK
        a SELECT pg_advisory_unlock_all()"""),
    (ALL, """a BEGIN
        a DECLARE jobs CURSOR FOR SELECT k FROM t ORDER BY k FOR UPDATE
        a SAVEPOINT s
        a FETCH jobs
        a LOCK seats
        a ROLLBACK TO s
        b INSERT INTO seats VALUES (1, 1)
        b SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        a ROLLBACK"""),
    (ALL, """a BEGIN
        a DECLARE jobs CURSOR FOR SELECT k FROM t ORDER BY v FOR UPDATE
        a SAVEPOINT s
        a FETCH jobs
        a ROLLBACK TO s
        a FETCH jobs
        b SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        b SELECT k FROM t WHERE k = 2 FOR SHARE NOWAIT
        a COMMIT"""),
    (ALL, """a BEGIN
        a DECLARE jobs CURSOR FOR SELECT * FROM (SELECT k FROM t ORDER BY k FOR UPDATE) s \
            WHERE k <> 1
        a SAVEPOINT s
        a FETCH jobs
        a LOCK seats
        a ROLLBACK TO s
        b INSERT INTO seats VALUES (1, 1)
        b SELECT k FROM t FOR SHARE NOWAIT
        a FETCH jobs
        b SELECT k FROM t WHERE k = 3 FOR SHARE NOWAIT
        a COMMIT"""),
    (WEAK, """a BEGIN
        a DECLARE jobs SCROLL CURSOR FOR SELECT * FROM (SELECT k FROM t ORDER BY k FOR UPDATE) s
        a SAVEPOINT s
        a FETCH jobs
        a ROLLBACK TO s
        b SELECT k FROM t FOR SHARE NOWAIT
        a FETCH jobs
        b SELECT k FROM t WHERE k = 2 FOR SHARE NOWAIT
        a COMMIT"""),
    (ALL, """a BEGIN
        a INSERT INTO seats VALUES (1, 1)
        a SAVEPOINT s
        a ALTER SEQUENCE numbers RESTART
        b& SELECT nextval('numbers') > 0
        a ROLLBACK TO s
        b
        b COMMENT ON TABLE late IS 'free'
        a SELECT nextval('numbers') > 0
        b SELECT nextval('numbers') > 0
        a COMMIT"""),
    (ALL, """a INSERT INTO jobs SELECT n, n FROM generate_series(4, 1500) n
        a BEGIN
        a SAVEPOINT s
        a SELECT count(*) FROM (SELECT FROM jobs FOR UPDATE) locked
        a ROLLBACK TO s
        b SELECT k FROM jobs WHERE k = 9 FOR UPDATE NOWAIT
        a UPDATE t SET v = 0 WHERE k = 1
        a COMMIT"""),
    (WEAK, """a BEGIN
        a DO $$ DECLARE r record; BEGIN FOR r IN SELECT FROM t WHERE k = 1 FOR UPDATE LOOP \
            BEGIN PERFORM FROM t WHERE k = 2 FOR UPDATE; RAISE 'undo'; \
            EXCEPTION WHEN OTHERS THEN NULL; END; END LOOP; END $$
        b SELECT k FROM t WHERE k = 1 FOR SHARE NOWAIT
        b SELECT k FROM t WHERE k = 2 FOR SHARE NOWAIT
        a COMMIT"""),
    (ALL, """a BEGIN
        b BEGIN
        a SELECT k FROM t WHERE v = 7 FOR UPDATE SKIP LOCKED
        b SELECT k FROM t WHERE v = 7 FOR UPDATE SKIP LOCKED
        a INSERT INTO t VALUES (4, 7, 4)
        b INSERT INTO t VALUES (5, 7, 5)
        a COMMIT
        b COMMIT"""),
    (ALL, """a BEGIN
        b BEGIN
        a SELECT k FROM t WHERE k > -9 ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED
        b SELECT k FROM t WHERE k > -9 ORDER BY k LIMIT 1 FOR UPDATE SKIP LOCKED
        a INSERT INTO t VALUES (-1, 7, 4)
        b INSERT INTO t VALUES (-2, 7, 5)
        a COMMIT
        b COMMIT"""),
    (ALL, """a BEGIN
        a SELECT k FROM t WHERE k = 2 FOR UPDATE
        b BEGIN
        b SELECT k FROM t FOR UPDATE SKIP LOCKED
        b SELECT k FROM t WHERE u > 0 FOR UPDATE SKIP LOCKED
        b INSERT INTO seats VALUES (1, 1)
        b COMMIT
        a COMMIT"""),
]  # fmt: skip


def open_client(port: int, level: str) -> Connection:
    db: Connection = connect(port)
    db.execute(f"SET default_transaction_isolation = '{level}'")
    return db


def reset_rows(db: Connection) -> None:
    """Restores the first rows. A change of leader may abort that, as any transaction."""
    for _ in range(RESET_RETRIES):
        with contextlib.suppress(psycopg.errors.SerializationFailure):
            db.execute(ROWS)
            return
    db.execute(ROWS)


def await_response(
    response: concurrent.futures.Future[Any], observer: Connection, waiter: int | None
) -> object:
    """Returns the response, or "waits" once the process `waiter` is blocked by a lock."""
    deadline = time.monotonic() + PATIENCE
    while time.monotonic() < deadline:
        if concurrent.futures.wait([response], POLL_INTERVAL).done:
            return response.result()[0]
        query = f"SELECT 1 WHERE cardinality(pg_blocking_pids({waiter})) > 0"
        if waiter is not None and observer.execute(query).fetchall():
            return "waits"
    return "stuck"


def tell(story: str, level: str, ports: list[int]) -> list[object]:
    """Returns the response to each step, and then the rows of the table."""
    clients = {name: open_client(ports[at % len(ports)], level) for at, name in enumerate("abc")}
    reset_rows(clients["a"])
    responses: list[object] = []
    running = {}
    with connect(ports[0]) as observer, concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        for line in [*story.splitlines(), "a SELECT * FROM t"]:
            who, _, text = line.strip().partition(" ")
            if text:
                running[who[0]] = pool.submit(respond, clients[who[0]], text, False)
            waiter = clients[who[0]].info.backend_pid if who.endswith("&") else None
            responses.append(await_response(running[who[0]], observer, waiter))
            if responses[-1] == "stuck":
                for db in clients.values():
                    db.cancel()
    for db in clients.values():
        db.close()
    return responses


def transfer(db: Connection, choices: random.Random) -> None:
    """Reads two rows, and moves an amount between them in the order of their keys."""
    low, high = sorted(choices.sample([1, 2, 3], 2))
    assert db.execute("SELECT sum(v) FROM t").fetchall() == [(60,)]
    db.execute("UPDATE t SET v = v - 1 WHERE k = %s", [low])
    db.execute("UPDATE t SET v = v + 1 WHERE u = %s", [high])


def change_family(db: Connection, choices: random.Random) -> None:
    key = choices.randrange(4, 7)
    statements = [
        f"INSERT INTO t VALUES ({key}, 0, {key}) ON CONFLICT DO NOTHING",
        f"DELETE FROM t WHERE k = {key}",
        f"INSERT INTO child VALUES ({choices.randrange(99)}, {key})",
        f"INSERT INTO late VALUES ({choices.randrange(99)}, {key})",
        f"DELETE FROM late WHERE p = {key}",
    ]
    for statement in choices.sample(statements, 2):
        db.execute(statement)
    orphans = "SELECT count(*) FROM child WHERE p NOT IN (SELECT k FROM t)"
    assert db.execute(orphans).fetchall() == [(0,)]


def take_seat(db: Connection, choices: random.Random) -> None:
    row = choices.randrange(8), choices.randrange(8)
    db.execute("DELETE FROM seats WHERE k = %s", row[:1])
    db.execute("INSERT INTO seats VALUES (%s, %s)", row)
    others = db.execute("SELECT count(*) - count(DISTINCT n) FROM seats WHERE k <> %s", row[:1])
    assert others.fetchall() == [(0,)]


def load(
    work: Callable[[Connection, random.Random], None], levels: list[str], ports: list[int]
) -> set[str | None]:
    """Runs transactions from several clients, and returns the SQLSTATEs of their failures."""
    failures: set[str | None] = set()

    def run(number: int) -> None:
        choices = random.Random(number)
        with open_client(ports[number % len(ports)], levels[number % len(levels)]) as db:
            has_committed = False
            # A client may lose every conflict until the others have finished.
            for attempt in range(1, 100 * ROUNDS):
                try:
                    with db.transaction():
                        work(db, choices)
                    has_committed = True
                except psycopg.Error as error:
                    failures.add(error.sqlstate)
                if has_committed and attempt >= ROUNDS:
                    return
        raise AssertionError(f"client {number} never commits {work.__name__}: {failures}")

    with concurrent.futures.ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(run, range(CLIENTS)))
    return failures


def check_loads(ports: list[int]) -> None:
    with connect(ports[0]) as db:
        reset_rows(db)
        assert load(transfer, COMMITTED, ports) == set()
        assert load(transfer, ALL, ports) <= {"40001", "40P01"}
        assert load(change_family, ALL, ports) <= {"40001", "40P01", "23503", "23505"}
        assert load(take_seat, ALL, ports) <= {"40001", "40P01", "23505"}
        orphans = "SELECT count(*) FROM late WHERE p NOT IN (SELECT u FROM t)"
        assert db.execute(orphans).fetchall() == [(0,)]


def main() -> None:
    peer, *ports = map(int, sys.argv[1:])
    for port in (peer, ports[0]):
        with connect(port) as db:
            drop_all(db)
            db.execute(SCHEMA)
    with connect(ports[0]) as db:
        db.execute("ALTER TABLE t SPLIT AT VALUES (3)")
    differences = 0
    for levels, story in STORIES:
        for level in levels:
            steps = [*story.splitlines(), "the rows at the end"]
            pairs = zip(tell(story, level, [peer]), tell(story, level, ports), strict=True)
            for step, (expected, found) in zip(steps, pairs, strict=True):
                if expected != found or found == "stuck":
                    differences += 1
                    print(f"{level}: {step.strip()}: {found}, but PostgreSQL has {expected}")
    check_loads(ports)
    print(f"{len(STORIES)} stories, {differences} differences")
    sys.exit(differences > 0)


if __name__ == "__main__":
    main()
