"""Runs a pipeline of Luigi that writes a file to HDFS, and counts its words in a job."""

import os
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

import luigi  # type: ignore[import-not-found]
from luigi.contrib import hadoop, hdfs  # type: ignore[import-not-found]


class Text(luigi.Task):
    def output(self) -> hdfs.HdfsTarget:
        return hdfs.HdfsTarget("/luigi/text")

    def run(self) -> None:
        with self.output().open("w") as file:
            file.write("b a\nc a\n")


class Counts(hadoop.JobTask):
    n_reduce_tasks = 2
    pool = "reports"

    def requires(self) -> Text:
        return Text()

    def output(self) -> hdfs.HdfsTarget:
        return hdfs.HdfsTarget("/luigi/counts", format=hdfs.PlainDir)

    def mapper(self, line: str) -> Iterator[tuple[str, int]]:
        for word in line.split():
            yield word, 1

    def reducer(self, word: str, counts: Iterable[int]) -> Iterator[tuple[str, int]]:
        yield word, sum(counts)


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
