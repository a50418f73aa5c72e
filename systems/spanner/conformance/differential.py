"""Sends the same random statements to Synod and to PostgreSQL, and compares the responses.

differential.py SYNOD_PORT POSTGRES_PORT [COUNT [SEED]]

The statements avoid what SQL leaves open: the order of rows without ORDER BY, and errors that
depend on the order of evaluation.
"""

import random
import sys

import psycopg
from responses import connect, respond

TABLES = ["t0", "t1", "t2"]
COLUMNS = {
    "int": ["id", "a", "b"],
    "numeric": ["n"],
    "text": ["s"],
    "date": ["d"],
    "bool": ["f"],
}
SHARED = "b bigint, n numeric(8, 2), s varchar(8), d date, f boolean"
SCHEMA = [
    "DROP TABLE IF EXISTS t0, t1, t2",
    f"CREATE TABLE t0 (id int PRIMARY KEY, a smallint, {SHARED})",
    f"CREATE TABLE t1 (id int, a int, {SHARED}, PRIMARY KEY (id, a))",
    f"CREATE TABLE t2 (id int UNIQUE, a int, {SHARED})",
    "CREATE INDEX ON t0 (a, b)",
    "CREATE INDEX ON t0 (s)",
    "CREATE INDEX ON t1 (n DESC)",
    "CREATE INDEX ON t2 (d, s)",
]
SPLITS = ["ALTER TABLE t0 SPLIT AT VALUES (0), (6)", "ALTER TABLE t1 SPLIT AT VALUES (3)"]
KEYS = {"t0": "id", "t1": "id, a", "t2": "id"}

# Each <type> in a form becomes an expression of that type, and <same> one of any one type.
FORMS = {
    "int": [
        "<int> + <int>", "<int> - <int>", "<int>::bigint * <int>", "<int> / nullif(<int>, 0)",
        "<int> % nullif(<int>, 0)", "- <int>", "abs(<int>)", "length(<text>)", "<date> - <date>",
        "<numeric>::bigint", "position(<text> IN <text>)", "<bool>::int",
    ],
    "numeric": [
        "<numeric> + <int>", "<numeric> - <numeric>", "<numeric> * <numeric>", "floor(<numeric>)",
        "round(<numeric> / nullif(<numeric>, 0), 3)", "extract(month FROM <date>)",
    ],
    "text": [
        "<text> || <text>", "upper(<text>)", "substr(<text>, 2, 2)", "<int>::text", "<date>::text",
        "replace(<text>, 'a', <text>)", "concat(<text>, <int>)", "left(<text>, -1)",
    ],
    "date": ["<date> + (<int> % 400)::int", "date_trunc('month', <date>)::date"],
    "bool": [
        "<bool> AND <bool>", "<bool> OR <bool>", "NOT <bool>", "<bool> IS NOT TRUE",
        "<same> IS NULL", "<same> IS DISTINCT FROM <same>", "<same> IN (<same>, <same>)",
        "<same> NOT BETWEEN <same> AND <same>", "<text> LIKE 'a%'", "<text> ILIKE '%_B'",
        "<int> < <numeric>", "<same> = <same>", "<same> >= <same>",
    ],
}
OF_ANY_TYPE = [
    "coalesce(<own>, <own>)", "nullif(<own>, <own>)", "greatest(<own>, <own>)",
    "CASE WHEN <bool> THEN <own> ELSE <own> END", "CASE <same> WHEN <same> THEN <own> END",
]
BOUNDS = [
    "UNBOUNDED PRECEDING", "2 PRECEDING", "1 PRECEDING", "CURRENT ROW", "1 FOLLOWING",
    "3 FOLLOWING", "UNBOUNDED FOLLOWING",
]
EXCLUSIONS = ["", "", " EXCLUDE CURRENT ROW", " EXCLUDE GROUP", " EXCLUDE TIES"]
# Queries with the columns of a table. Conditions and join keys may move into some of them.
DERIVED = [
    "SELECT * FROM {rows}",
    "SELECT id, a, coalesce(b, 0) b, n, s, d, true f FROM {rows}",
    "SELECT id, a, (SELECT count(*) FROM t1 WHERE t1.a = own.id) b, n, s, d, f FROM {rows}",
    "SELECT min(id) id, a, count(*) b, max(n) n, s, min(d) d, f FROM {rows} GROUP BY a, s, f",
    "SELECT id, a, count(*) OVER (PARTITION BY a, f) b, n, s, d, f FROM {rows}",
    "SELECT DISTINCT ON (a) * FROM {rows} ORDER BY a, id, b, n, s, d, f",
    "SELECT * FROM {rows} ORDER BY id DESC, a, b, n, s, d, f LIMIT 6",
    "SELECT * FROM {rows} UNION SELECT * FROM t1",
    "SELECT * FROM t2 EXCEPT ALL SELECT * FROM {rows}",
]
OPERATORS = ["=", "=", "<>", "<", "<=", ">", ">="]


class Generator(random.Random):
    aliases = 0

    def literal(self, kind):
        if self.random() < 0.12:
            return f"NULL::{kind}"
        return {
            "int": f"({self.randint(-4, 12)})",
            "numeric": f"({self.randint(-12, 40) / 4:.2f})",
            "text": "'" + "".join(self.choices("aAb% ", k=self.randint(0, 3))) + "'::text",
            "date": f"DATE '2012-0{self.randint(1, 3)}-2{self.randint(7, 9)}'",
            "bool": self.choice(["true", "false"]),
        }[kind]

    def column(self, kind, scope):
        return f"{self.choice(scope)}.{self.choice(COLUMNS[kind])}"

    def kind(self):
        return self.choice(["int", "int", *COLUMNS])

    def expression(self, kind, scope, depth):
        if depth == 0 or self.random() < 0.3:
            return self.column(kind, scope) if self.random() < 0.7 else self.literal(kind)
        names = {"own": kind, "same": self.kind()}
        form = self.choice(FORMS[kind] if self.random() < 0.8 else OF_ANY_TYPE)
        for name in [*names, *COLUMNS]:
            while f"<{name}>" in form:
                inner = self.expression(names.get(name, name), scope, depth - 1)
                form = form.replace(f"<{name}>", inner, 1)
        return f"({form})"

    def source(self):
        self.aliases += 1
        table, alias = self.choice(TABLES), f"r{self.aliases}"
        if self.random() < 0.25:
            where = self.choice(["", f" WHERE {self.condition(['own'], 0)}"])
            table = f"({self.choice(DERIVED).format(rows=f'{table} own{where}')})"
        return table, alias

    def condition(self, scope, depth=1):
        """Returns a condition that an index can often serve."""
        kind, roll = self.kind(), self.random()
        column = self.column(kind, scope)
        if roll < 0.05:
            return f"{column} IS NULL"
        if roll < 0.3:
            return f"{column} {self.choice(OPERATORS)} {self.literal(kind)}"
        if roll < 0.37:
            return f"{column} IN ({', '.join(self.literal(kind) for _ in range(3))})"
        if roll < 0.6 and depth:
            left, right, common = (self.condition(scope, depth - 1) for _ in range(3))
            return self.choice([
                f"({left} AND {right})",
                f"({left} OR {right})",
                f"({left} OR {column} = {self.literal(kind)} OR {column} = {self.literal(kind)})",
                f"({common} AND {left} OR {right} AND {common})",
            ])
        if roll < 0.88 and depth:
            return self.subquery(kind, column, scope, depth)
        return self.expression("bool", scope, 2)

    def subquery(self, kind, column, scope, depth):
        """Returns a condition with a subquery, which often equates its rows with the outer ones."""
        table, alias = self.source()
        source, own = f"{table} {alias}", [alias]
        if self.random() < 0.2:
            table, other = self.source()
            on = f"{self.column('int', own)} = {self.column('int', [other])}"
            source += f" {self.choice(['INNER', 'LEFT'])} JOIN {table} {other} ON {on}"
            own.append(other)
        inner, number = self.column(kind, own), self.column("int", scope)
        visible = self.choice([own, own + scope])
        rest = f"FROM {source} WHERE {self.condition(visible, depth if self.random() < 0.2 else 0)}"
        linked = f"{rest} AND {self.column('int', own)} = {self.column('int', scope)}"
        some, negation = self.choice([rest, linked]), self.choice(["", "NOT "])
        return self.choice([
            f"{column} {negation}IN (SELECT {inner} {some})",
            f"{number} {negation}IN (SELECT {alias}.id {some})",
            f"({number}, {column}) {negation}IN (SELECT {alias}.id, {inner} {some})",
            f"{negation}EXISTS (SELECT 1 {some} AND {inner} = {column})",
            f"{negation}EXISTS (SELECT 1 {linked} LIMIT {self.choice([0, 1, 1])})",
            f"{column} > ALL (SELECT {inner} {some})",
            f"{number} < (SELECT count({inner}) {some})",
            f"{column} <= (SELECT {inner} {linked} ORDER BY 1 DESC LIMIT 1)",
        ])

    def window(self, scope):
        """Returns a call whose result does not depend on the order of peers."""
        start, end = sorted(self.choices(range(len(BOUNDS)), k=2))
        frame = f"{self.choice(['RANGE', 'GROUPS'])} BETWEEN {BOUNDS[start]} AND {BOUNDS[end]}"
        call = self.choice([
            f"sum({self.column('int', scope)})", f"max({self.column('text', scope)})", "count(*)",
            "percent_rank()", "cume_dist()",
        ])
        partition = self.choice(["", f"PARTITION BY {self.column('bool', scope)} "])
        key = self.column(self.choice(["int", "numeric"]), scope)
        way = self.choice(["", " DESC", " NULLS FIRST", " DESC NULLS LAST"])
        return f"{call} OVER ({partition}ORDER BY {key}{way} {frame}{self.choice(EXCLUSIONS)})"

    def tables(self):
        table, alias = self.source()
        text, scope = f"{table} {alias}", [alias]
        for _ in range(self.choice([0, 0, 0, 1, 1, 2, 3])):
            (table, alias), kind = self.source(), self.kind()
            join = self.choice(["INNER", "INNER", "LEFT", "LEFT", "RIGHT", "FULL"])
            on = f"{self.column(kind, scope)} = {self.column(kind, [alias])}"
            scope = [*scope, alias]
            if join != "FULL" and self.random() < 0.4:
                on += f" AND {self.condition(scope, 0)}"
            text += f" {join} JOIN {table} {alias} ON {on}"
        return text + (f" WHERE {self.condition(scope)}" if self.random() < 0.8 else ""), scope

    def aggregate(self, scope):
        name, kind = self.choice([
            ("count", "text"), ("sum", "int"), ("sum", "numeric"), ("avg", "int"), ("min", "text"),
            ("max", "date"), ("min", "int"), ("bool_or", "bool"),
        ])
        distinct = "DISTINCT " if self.random() < 0.2 else ""
        return f"{name}({distinct}{self.column(kind, scope)})"

    def select(self):
        (rest, scope), roll = self.tables(), self.random()
        outputs = [self.column(self.kind(), scope) for _ in range(self.randint(1, 2))]
        if roll < 0.3:
            outputs = outputs[self.randint(0, 1) :]
            may_fix_key = " WHERE " in rest or any(key in rest for key in outputs)
            if keys := ", ".join(outputs):
                sets = [f"ROLLUP ({keys})", f"CUBE ({keys})", f"GROUPING SETS ({keys}, ())"]
                rest += f" GROUP BY {self.choice([keys, keys, keys, *sets])}"
                outputs += self.choice([[], [f"grouping({keys})"]])
            rest += " HAVING count(*) > 1" if self.random() < 0.3 else ""
            outputs += [self.aggregate(scope), "count(*)"]
            # PostgreSQL 15 sorts as if a key that WHERE or ON fixes could not be NULL in a set.
            if may_fix_key and any(it in rest for it in ("ROLLUP", "CUBE", "SETS")):
                return f"SELECT {', '.join(outputs)} FROM {rest}", False
        elif roll < 0.4:
            other, inner = self.tables()
            outputs = [self.column("int", scope)]
            operator = self.choice(["UNION", "UNION ALL", "INTERSECT", "EXCEPT", "EXCEPT ALL"])
            rest += f" {operator} SELECT {self.column('int', inner)} FROM {other}"
        elif roll < 0.5:
            outputs.append(self.window(scope))
        elif roll < 0.8:
            # Numbers that are equal but have different scales could come in any order.
            value = self.expression(kind := self.kind(), scope, 3)
            outputs.append(f"{value}::text" if kind == "numeric" else value)
        text = f"SELECT {self.choice(['', '', 'DISTINCT '])}{', '.join(outputs)} FROM {rest}"
        if self.random() < 0.5:
            return text, False
        ways = ["", "", " DESC", " NULLS FIRST", " DESC NULLS LAST"]
        order = ", ".join(f"{place + 1}{self.choice(ways)}" for place in range(len(outputs)))
        ties = " OFFSET 1 FETCH FIRST 2 ROWS WITH TIES"
        limit = self.choice(["", " LIMIT 1", " LIMIT 5", " LIMIT 3 OFFSET 2", ties])
        return f"{text} ORDER BY {order}{limit}", True

    def insert(self, table):
        kinds = ["int", "int", "int", "numeric", "text", "date", "bool"]
        row = ", ".join(map(self.literal, kinds))
        update = f"({KEYS[table]}) DO UPDATE SET b = {table}.a + excluded.b, s = excluded.s"
        conflict = self.choice(["", " ON CONFLICT DO NOTHING", f" ON CONFLICT {update}"])
        return f"INSERT INTO {table} VALUES ({row}){conflict} RETURNING *"

    def statement(self):
        """Returns a statement, and whether it defines the order of its rows."""
        self.aliases, table, roll = 0, self.choice(TABLES), self.random()
        if roll < 0.65:
            return self.select()
        if roll < 0.82:
            return self.insert(table), False
        where, small = self.condition([table]), f"{self.expression('int', [table], 2)} % 13"
        if roll < 0.89:
            text = f"left({self.expression('text', [table], 1)}, 3)"
            change = self.choice([f"b = {small}", f"s = {text}", "n = b / 3.0, f = NOT f"])
            return f"UPDATE {table} SET {change} WHERE {where} RETURNING *", False
        if roll < 0.91:
            return f"UPDATE t0 SET id = {self.literal('int')} WHERE id = {self.randint(0, 9)}", False
        if roll < 0.94:
            return f"DELETE FROM {table} WHERE {where} AND id % 3 = {self.randint(0, 2)}", False
        control = ["BEGIN", "COMMIT", "COMMIT", "ROLLBACK", "SAVEPOINT p", "ROLLBACK TO p"]
        return self.choice(control), False


def main(own_port, peer_port, count=5000, seed=1):
    own, peer = connect(own_port), connect(peer_port)
    generator, differences, with_rows = Generator(seed), 0, 0
    first = SCHEMA + [generator.insert(table) for table in TABLES * 15]
    for number in range(-len(first), count):
        if number == 0:
            own.execute(";".join(SPLITS))
        if number % 500 == 250 and own.info.transaction_status == psycopg.pq.TransactionStatus.IDLE:
            own.execute("ANALYZE")
        text, is_ordered = (first[number], False) if number < 0 else generator.statement()
        if peer.info.transaction_status == psycopg.pq.TransactionStatus.INERROR:
            text = generator.choice(["ROLLBACK", "ROLLBACK TO p", "COMMIT"])
        (found, message), (expected, _) = (respond(db, text, is_ordered) for db in (own, peer))
        with_rows += isinstance(expected, tuple) and bool(expected[2])
        if found != expected:
            print(f"{text}\n  Synod:      {found} {message}\n  PostgreSQL: {expected}\n")
            differences += 1
            # After any other statement, the two states may differ.
            is_same = own.info.transaction_status == peer.info.transaction_status
            if differences == 10 or not (text.startswith("SELECT") and is_same):
                break
    print(f"{number + 1} statements, {with_rows} with rows, {differences} differences")
    return differences > 0 or with_rows == 0


sys.exit(main(*map(int, sys.argv[1:])))
