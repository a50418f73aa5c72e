"""Runs jobs with mrjob's runner for Hadoop, and compares them with its inline runner."""

import bz2
import sys
from pathlib import Path
from typing import Any

from file_job import FileSizes
from word_job import WordsByCount


def run(job_class: Any, runner_name: str) -> tuple[list[Any], dict[str, int]]:
    """Returns the sorted output of a job, and its own counters of the first step."""
    options = ["-r", runner_name, "--no-conf", "--dirs", "lists"]
    if runner_name == "hadoop":
        options += ["--python-bin", sys.executable]
    job = job_class([*options, "texts"])
    with job.make_runner() as runner:
        runner.run()
        output = sorted(job.parse_output(runner.cat_output()))
        return output, runner.counters()[0]["text"]


def main() -> None:
    for name in ["texts", "lists"]:
        Path(name).mkdir()
    Path("lists/skipped").write_text("the\n")
    Path("texts/one.txt").write_text("the zebra and the yak\nand a gnu\n" * 3)
    Path("texts/two.txt.bz2").write_bytes(bz2.compress("a yak\nwas né here\n".encode()))
    for job_class in [WordsByCount, FileSizes]:
        expected = run(job_class, "inline")
        found = run(job_class, "hadoop")
        assert expected[0] and found == expected, (found, expected)
    print("mrjob's runner for Hadoop has the results and counters of its inline runner")


if __name__ == "__main__":
    main()
