"""Runs SQLite's sqllogictest files, which a jar holds.

sqlite.py SYNOD_PORT POSTGRES_PORT JAR PATTERN

A query passes if it returns the recorded result. The dialects differ, so any other response must
be that of PostgreSQL, or a refusal with 0A000. floors.txt bounds the refusals.
"""

import collections
import hashlib
import re
import sys
import zipfile

import floors
from responses import connect, drop_all, respond

# The whole corpus has six million queries. These files have one of each of its kinds.
SAMPLE = r"^test/select|evidence|(index/\w+/10|^test/random/\w+)/slt_good_1\.test"


def records(text):
    """Yields the words of the first line, the SQL and the result of each record for PostgreSQL."""
    for block in re.split(r"\n\s*\n", text.replace("\r", "")):
        lines = [line for line in block.splitlines() if line and not line.startswith("#")]
        applies = True
        while lines and lines[0].startswith(("skipif", "onlyif")):
            word, name = lines.pop(0).split()[:2]
            applies &= (name == "postgresql") == (word == "onlyif")
        if applies and lines == ["halt"]:
            return
        if applies and lines and lines[0].startswith(("statement", "query")):
            end = lines.index("----") if "----" in lines else len(lines)
            yield lines[0].split(), "\n".join(lines[1:end]), lines[end + 1 :]


def printed(value, kind):
    if value is None:
        return "NULL"
    if kind == "T" or not re.fullmatch(rb"[-+.e\d]+", value):
        return value.decode() or "(empty)"
    return f"{float(value):.3f}" if kind == "R" else str(int(float(value)))


def is_recorded(words, response, result):
    if words[0] == "statement" or isinstance(response, str):
        return words == ["statement", "error" if isinstance(response, str) else "ok"]
    rows = [list(map(printed, row, words[1])) for row in response[2]]
    values = [value for row in (sorted(rows) if "rowsort" in words else rows) for value in row]
    values = sorted(values) if "valuesort" in words else values
    digest = hashlib.md5("".join(value + "\n" for value in values).encode()).hexdigest()
    return result in (values, [f"{len(values)} values hashing to {digest}"])


def judge(own, peer, words, sql, result):
    found, message = respond(own, sql, True)
    if found == "0A000":
        return "refused"
    if words[0] == "query" and is_recorded(words, found, result):
        return "as recorded"
    is_ordered = "ORDER BY" in sql and "nosort" in words
    if not is_ordered and not isinstance(found, str):
        found[2].sort(key=repr)
    expected, _ = respond(peer, sql, is_ordered)
    if found == expected:
        if isinstance(found, str):
            return "same error"
        return "as recorded" if is_recorded(words, found, result) else "as PostgreSQL"
    print(f"{sql}\n  Synod:      {found!s:.300} {message}\n  PostgreSQL: {expected!s:.300}\n")
    return "wrong"


def main(own_port, peer_port, jar, pattern):
    own, peer, total = connect(own_port), connect(peer_port), collections.Counter()
    with zipfile.ZipFile(jar) as files:
        for name in sorted(files.namelist()):
            if name.endswith(".test") and re.search(SAMPLE if pattern == "." else pattern, name):
                drop_all(own)
                drop_all(peer)
                script = records(files.read(name).decode())
                counts = collections.Counter(judge(own, peer, *record) for record in script)
                print(name, dict(counts), flush=True)
                total += counts
                results = counts["as recorded"] + counts["as PostgreSQL"]
                responses = results + counts["same error"]
                if not floors.holds("sqllogictest", name, results=results, responses=responses):
                    total["missed floors"] += 1
    print(dict(total))
    return total["wrong"] > 0 or total["missed floors"] > 0 or not total


sys.exit(main(*sys.argv[1:]))
