"""Tasks of Luigi, which cannot ship those of the main module. `with_luigi.py` runs them."""

from collections.abc import Iterable, Iterator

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
