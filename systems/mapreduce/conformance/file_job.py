"""A job of mrjob whose mappers fetch whole files with `hadoop fs`."""

from collections.abc import Iterator
from pathlib import Path

from mrjob.job import MRJob  # type: ignore[import-not-found]


class FileSizes(MRJob):
    def mapper_raw(self, path: str, uri: str) -> Iterator[tuple[str, int]]:
        self.increment_counter("text", "files")
        yield Path(uri).name, Path(path).stat().st_size


if __name__ == "__main__":
    FileSizes.run()
