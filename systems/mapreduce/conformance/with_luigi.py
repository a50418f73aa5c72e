"""Runs a pipeline of Luigi that writes a file to HDFS, and counts its words in a job."""

import os
import sys
from pathlib import Path

import luigi  # type: ignore[import-not-found]
from luigi_tasks import Counts


def main() -> None:
    jar = next(Path(os.environ["HADOOP_HOME"]).rglob("hadoop-streaming-*.jar"))
    settings = luigi.configuration.get_config()
    settings.set("hadoop", "streaming-jar", str(jar))
    settings.set("hadoop", "python-executable", sys.executable)
    assert luigi.build([Counts()], local_scheduler=True, log_level="WARNING")
    with Counts().output().open("r") as file:
        lines = sorted(file.read().splitlines())
    assert lines == [b"a\t2", b"b\t1", b"c\t1"], lines
    print("Luigi's pipeline has its result")


if __name__ == "__main__":
    main()
