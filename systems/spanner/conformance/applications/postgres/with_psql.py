"""Compares the output of psql's backslash commands with that on PostgreSQL."""

import re
import subprocess
import sys

from clients import OWN, PEER, difference, load_schema

# These must print the same, apart from sizes.
COMPARED = r"""
\d; \d+; \dt; \dt+; \di; \di+; \ds; \dv; \dm; \dE; \dt store.*; \dn; \dn+
\d customers; \d+ customers; \d orders; \d+ orders; \d visits; \d spending; \d+ spending
\d invoice_numbers; \d customers_id_seq; \d recent_orders; \d customers_pkey; \d absent
\d store.items; \d+ store.items; \d+ store.events; \d store.events_2024; \d+ store.sales; \dP
\df; \df+ with_tax; \df store.*; \sf with_tax; \sf store.log_order; \sv spending; \da
\dT; \dT+ store.*; \dD store.*; \dp; \dp store.*; \ddp; \dd; \drds; \l postgres
\dy; \dF public.*; \do; \dc; \dO; \dl; \des; \dew; \deu; \det; \dRp; \dRs; \dX; \encoding
\copy (SELECT * FROM customers ORDER BY id) TO STDOUT CSV HEADER
"""
# These describe the server itself, so they only have to succeed.
UNCOMPARED = r"\l; \l+; \du; \du+; \dg; \dx; \db; \dA; \dL; \dC; \dconfig; \dtS; \dfS abs; \dTS"


def output(port: str, command: str) -> str:
    arguments = ["psql", "-XA", "--port", port, "-c", command]
    result = subprocess.run(arguments, capture_output=True, text=True, check=False)
    return re.sub(r"\b\d+ (bytes|kB|MB)\b", "SIZE", result.stdout + result.stderr)


def commands(text: str) -> list[str]:
    return re.split(r"; |\n", text.strip())


def main() -> None:
    for port in OWN, PEER:
        load_schema(port)
    failures = []
    for command in commands(COMPARED):
        if text := difference(output(PEER, command), output(OWN, command)):
            print(f"{command}\n{text}")
            failures.append(command)
    for command in commands(UNCOMPARED):
        text = output(OWN, command)
        if not text.startswith("List of") or "ERROR" in text:
            print(f"{command}\n{text}")
            failures.append(command)
    if failures:
        sys.exit(f"{len(failures)} commands differ: {'; '.join(failures)}")
    print(f"{len(commands(COMPARED))} commands are equal, {len(commands(UNCOMPARED))} more succeed")


main()
