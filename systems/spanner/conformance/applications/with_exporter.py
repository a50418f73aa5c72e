"""Scrapes Prometheus' postgres_exporter, whose queries of the statistics views must all succeed."""

import os
import re

import requests
from servers import database, free_port, server

PORT = free_port()
URL = f"http://127.0.0.1:{PORT}/metrics"
COMMAND = [
    f"{os.environ['INSTALLED']}/usr/bin/prometheus-postgres-exporter",
    f"--web.listen-address=127.0.0.1:{PORT}",
]
SOURCE = f"postgresql://postgres@127.0.0.1:{os.environ['PGPORT']}/postgres?sslmode=disable"


def value(metrics: str, name: str, label: str = "") -> float:
    found = re.search(rf"^{name}(\{{.*{re.escape(label)}.*\}})? (\S+)$", metrics, re.MULTILINE)
    assert found, f"{name} {label} is missing"
    return float(found[2])


def main() -> None:
    variables = os.environ | {"DATA_SOURCE_NAME": SOURCE}
    with database("shop") as sql, server(COMMAND, URL, variables) as log:
        sql.execute("CREATE TABLE orders AS SELECT generate_series(1, 100) AS id")
        with sql.transaction():
            sql.execute("DELETE FROM orders")
            metrics = requests.get(URL).text
        assert value(metrics, "pg_up") == 1
        assert value(metrics, "pg_exporter_last_scrape_error") == 0
        assert value(metrics, "pg_settings_max_connections") > 0
        assert value(metrics, "pg_database_size_bytes", 'datname="shop"') > 0
        assert value(metrics, "pg_stat_database_numbackends", 'datname="shop"') == 1
        idle = 'datname="shop",server="127.0.0.1:%s",state="idle in transaction"'
        assert value(metrics, "pg_stat_activity_count", idle % os.environ["PGPORT"]) == 1
        assert "level=error" not in log.read_text()
    print("a scrape has no error, and shows the open transaction")


main()
