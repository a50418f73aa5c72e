"""Uses the server at a port of this machine through psycopg 3: with_psycopg.py PORT."""

import datetime
import sys
import threading
import unittest
import uuid
from decimal import Decimal

import psycopg
from psycopg import errors

PORT = int(sys.argv.pop())

VALUES = [
    ("boolean", True),
    ("smallint", -32768),
    ("integer", 2**31 - 1),
    ("bigint", -(2**63)),
    ("real", 1.5),
    ("double precision", -1e300),
    ("numeric", Decimal("-12345678901234567890.00012")),
    ("text", "żółw 🐢 '\\"),
    ("varchar(5)", "abc"),
    ("char(3)", "ab "),
    ("bytea", bytes(range(256))),
    ("date", datetime.date(1999, 12, 31)),
    ("timestamp", datetime.datetime.fromisoformat("2012-10-08T01:02:03.456789")),
    ("timestamptz", datetime.datetime.fromisoformat("2012-10-08T01:02:03+05:30")),
    ("uuid", uuid.UUID(int=2**127 + 5)),
]


def connect(**options):
    return psycopg.connect(
        host="127.0.0.1", port=PORT, user="postgres", dbname="postgres", **options
    )


class Driver(unittest.TestCase):
    def setUp(self):
        self.db = self.enterContext(connect(autocommit=True))
        self.db.execute("DROP TABLE IF EXISTS t")
        self.db.execute("CREATE TABLE t (id int PRIMARY KEY, name text)")

    def rows(self):
        return self.db.execute("SELECT * FROM t ORDER BY id").fetchall()

    def test_every_type_in_both_formats(self):
        for name, value in VALUES:
            with self.subTest(name):
                self.db.execute(f"DROP TABLE t; CREATE TABLE t (v {name})")
                self.db.execute("INSERT INTO t VALUES (%t), (%b), (%s)", [value, value, None])
                for binary in False, True:
                    rows = self.db.execute("SELECT v FROM t ORDER BY v", binary=binary).fetchall()
                    self.assertEqual(rows, [(value,), (value,), (None,)])

    def test_lists_as_parameters(self):
        self.db.execute("INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')")
        query = "SELECT id FROM t WHERE id = ANY(%s) AND name = ANY(%s)"
        self.assertEqual(self.db.execute(query, [[1, 3], ["b", "c"]]).fetchall(), [(3,)])

    def test_prepared_statements_survive_changes_of_the_schema(self):
        self.db.prepared_max = 2
        for number in range(8):
            self.db.execute(f"INSERT INTO t (id) VALUES (%s + {number})", [0], prepare=True)
        count = "SELECT count(*) FROM t WHERE id > %s"
        self.assertEqual(self.db.execute(count, [5], prepare=True).fetchone(), (2,))
        with connect(autocommit=True) as other:
            other.execute("ALTER TABLE t ADD COLUMN more int DEFAULT 4; DELETE FROM t WHERE id = 7")
        self.assertEqual(self.db.execute(count, [5], prepare=True).fetchone(), (1,))

    def test_errors_have_their_fields(self):
        self.db.execute("INSERT INTO t VALUES (1, 'a')")
        with self.assertRaises(errors.UniqueViolation) as caught:
            self.db.execute("INSERT INTO t VALUES (%s, 'b')", [1])
        fields = caught.exception.diag
        self.assertEqual((fields.table_name, fields.constraint_name), ("t", "t_pkey"))
        with self.assertRaises(errors.SyntaxError) as caught:
            self.db.execute("SELECT 1 FROM FROM")
        self.assertEqual(caught.exception.diag.statement_position, "15")

    def test_nested_transactions(self):
        with self.db.transaction():
            self.db.execute("INSERT INTO t VALUES (1, 'kept')")
            with self.assertRaises(errors.DivisionByZero), self.db.transaction():
                self.db.execute("INSERT INTO t VALUES (2, 'undone')")
                self.db.execute("SELECT 1 / 0")
        self.assertEqual(self.rows(), [(1, "kept")])

    def test_a_pipeline_is_one_transaction(self):
        insert = "INSERT INTO t VALUES (%s, 'x')"
        self.db.cursor().executemany(insert, [[number] for number in range(2000)])
        with self.assertRaises(errors.UniqueViolation), self.db.pipeline():
            for number in -1, 5, -2:
                self.db.execute(insert, [number])
        self.assertEqual([row[0] for row in self.rows()], list(range(2000)))

    def test_copy(self):
        rows = [(number, f"a\t{number}\n\\" if number % 7 else None) for number in range(20000)]
        with self.db.cursor().copy("COPY t FROM STDIN") as copy:
            for row in rows:
                copy.write_row(row)
        with self.assertRaises(KeyError), self.db.cursor().copy("COPY t FROM STDIN") as copy:
            copy.write_row((-1, "abandoned"))
            raise KeyError
        with self.db.cursor().copy("COPY t TO STDOUT") as copy:
            copy.set_types(["int4", "text"])
            self.assertEqual(sorted(copy.rows()), rows)

    def test_rows_one_by_one(self):
        rows = self.db.cursor().stream("SELECT * FROM generate_series(1, %s::int)", [30000])
        self.assertEqual(sum(number for (number,) in rows), 450015000)

    def test_cancellation(self):
        done = threading.Event()

        def cancel():
            while not done.wait(0.1):
                self.db.cancel_safe()

        thread = threading.Thread(target=cancel)
        thread.start()
        try:
            self.assertRaises(errors.QueryCanceled, self.db.execute, "SELECT pg_sleep(60)")
        finally:
            done.set()
            thread.join()
        self.assertEqual(self.rows(), [])

    def test_settings_and_notices(self):
        with connect(options="-c TimeZone=Asia/Tokyo", application_name="a b") as db:
            self.assertEqual(db.info.parameter_status("application_name"), "a b")
            self.assertEqual(str(db.info.timezone), "Asia/Tokyo")
            self.assertEqual(db.execute("SELECT pg_backend_pid()").fetchone()[0], db.info.backend_pid)
            notices = []
            db.add_notice_handler(lambda notice: notices.append(notice.message_primary))
            db.execute("DROP TABLE IF EXISTS absent")
            self.assertEqual(notices, ['table "absent" does not exist, skipping'])

    def test_concurrent_increments_are_all_counted(self):
        self.db.execute("INSERT INTO t VALUES (1, '0')")

        def increment(db):
            (count,) = db.execute("SELECT name::int FROM t").fetchone()
            db.execute("UPDATE t SET name = %s", [str(count + 1)])
            db.commit()

        def client():
            with connect() as db:
                db.isolation_level = psycopg.IsolationLevel.SERIALIZABLE
                left = 25
                while left:
                    try:
                        increment(db)
                        left -= 1
                    except errors.SerializationFailure:
                        db.rollback()

        threads = [threading.Thread(target=client) for _ in range(4)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        self.assertEqual(self.rows(), [(1, "100")])


unittest.main()
