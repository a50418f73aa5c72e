"""A job of mrjob, which `with_mrjob.py` runs."""

import re
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, ClassVar

from mrjob.job import MRJob  # type: ignore[import-not-found]
from mrjob.step import MRStep  # type: ignore[import-not-found]

Pairs = Iterator[tuple[Any, Any]]


class WordsByCount(MRJob):
    """Has three steps, with a combiner, sorted values, an archive and a counter."""

    SORT_VALUES = True
    JOBCONF: ClassVar[dict[str, Any]] = {
        "mapreduce.map.memory.mb": 2048,
        "mapreduce.job.queuename": "default",
    }

    def steps(self) -> list[MRStep]:
        return [
            MRStep(mapper=self.words, combiner=self.total, reducer=self.by_total),
            MRStep(reducer=self.join, jobconf={"mapreduce.job.reduces": 2}),
            MRStep(
                mapper=self.shout,
                jobconf={
                    "mapreduce.output.fileoutputformat.compress": True,
                    "mapreduce.output.fileoutputformat.compress.codec": (
                        "org.apache.hadoop.io.compress.BZip2Codec"
                    ),
                },
            ),
        ]

    def words(self, _: None, line: str) -> Pairs:
        self.increment_counter("text", "lines")
        if not hasattr(self, "skipped"):
            self.skipped = Path("lists/skipped").read_text().split()
        for word in re.findall(r"\w+", line):
            if word not in self.skipped:
                yield word, 1

    def total(self, word: str, counts: Iterable[int]) -> Pairs:
        yield word, sum(counts)

    def by_total(self, word: str, counts: Iterable[int]) -> Pairs:
        yield sum(counts), word

    def join(self, total: int, words: Iterable[str]) -> Pairs:
        yield total, " ".join(words)

    def shout(self, total: int, words: str) -> Pairs:
        yield total, words.upper()


if __name__ == "__main__":
    WordsByCount.run()
