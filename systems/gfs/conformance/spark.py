"""Runs Spark in local mode with a cluster as its file system. Spark listens only on loopback.

Usage: spark.py PROGRAM FIRST_PORT
"""

import os
import sys
import tempfile
from typing import Any

from cluster import HOST, cluster
from pyspark.sql import SparkSession  # type: ignore[import-not-found]

ROWS = 20_000
PARTS = 2

# The text file has several chunks, so its lines cross the ends of input splits.
CHUNK_SIZE = 65536


def expect(actual: Any, expected: Any) -> None:
    if actual != expected:
        raise AssertionError(f"expected {expected!r:.300}, got {actual!r:.300}")


def start(url: str, folder: str) -> Any:
    os.environ.update(SPARK_LOCAL_IP=HOST, HADOOP_USER_NAME="ann", PYSPARK_PYTHON=sys.executable)
    settings = {
        "spark.master": "local[2]",
        "spark.driver.host": HOST,
        "spark.driver.bindAddress": HOST,
        "spark.driver.extraJavaOptions": "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC",
        "spark.local.dir": folder,
        "spark.log.level": "ERROR",
        "spark.ui.enabled": "false",
        "spark.ui.showConsoleProgress": "false",
        "spark.sql.shuffle.partitions": str(PARTS),
        "spark.sql.warehouse.dir": f"{url}/warehouse",
        "spark.hadoop.fs.defaultFS": url,
        "spark.hadoop.dfs.blocksize": str(CHUNK_SIZE),
    }
    return SparkSession.builder.config(map=settings).getOrCreate()


def totals(table: Any) -> tuple[int, int]:
    return tuple(table.selectExpr("count(*)", "sum(id)").first())


def check_tables(spark: Any) -> None:
    """Jobs commit by renames, and Parquet's reader seeks."""
    rows = spark.range(ROWS, numPartitions=PARTS).selectExpr("id", "concat('é ', id % 3) AS kind")
    rows.write.partitionBy("kind").parquet("/table")
    table = spark.read.parquet("/table")
    expect(totals(table), (ROWS, sum(range(ROWS))))

    one = spark.sql("SELECT CAST(7 AS BIGINT) AS id, 'é 1' AS kind")
    writer = one.write.mode("overwrite").option("partitionOverwriteMode", "dynamic")
    writer.partitionBy("kind").parquet("/table")
    kept = [number for number in range(ROWS) if number % 3 != 1]
    expect(totals(spark.read.parquet("/table")), (len(kept) + 1, sum(kept) + 7))


def check_splits(spark: Any) -> None:
    spark.range(ROWS, numPartitions=1).write.csv("/text")
    spark.conf.set("spark.sql.files.maxPartitionBytes", CHUNK_SIZE // 2)
    lines = spark.read.schema("id BIGINT").csv("/text")
    expect(lines.rdd.getNumPartitions() > 2, True)
    expect(totals(lines), (ROWS, sum(range(ROWS))))
    spark.conf.unset("spark.sql.files.maxPartitionBytes")


def check_stream(spark: Any) -> None:
    """A restarted stream finds its checkpoint, and takes only the new file."""
    for end in (10, 20):
        spark.range(end - 10, end, numPartitions=1).write.mode("append").csv("/incoming")
        source = spark.readStream.schema("id BIGINT").csv("/incoming")
        sink = source.writeStream.option("checkpointLocation", "/checkpoint")
        sink.trigger(availableNow=True).start("/outgoing").awaitTermination()
    expect(totals(spark.read.parquet("/outgoing")), (20, sum(range(20))))


def main() -> None:
    program, port = sys.argv[1], int(sys.argv[2])
    with (
        cluster(program, port, "ann:supergroup:\n", "--trust-user-name"),
        tempfile.TemporaryDirectory() as folder,
        start(f"webhdfs://{HOST}:{port}", folder) as spark,
    ):
        check_tables(spark)
        check_splits(spark)
        check_stream(spark)
    print("Spark writes and reads tables, splits text, and resumes a stream")


if __name__ == "__main__":
    main()
