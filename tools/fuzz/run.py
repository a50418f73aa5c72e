#!/usr/bin/env python3
"""Runs the fuzz targets, each for a minute: python3 fuzz/run.py [--seconds N] [TARGET...]

A target passes random bytes to a decoder, and learns which of them reach new code. It ends at the
first panic and saves the input in fuzz/artifacts/TARGET. To repeat that input, run the target with
the name of the file. What the targets have learned stays in fuzz/corpus.

A stable compiler is enough. `cargo fuzz run TARGET` works, too, and adds a memory checker if the
compiler is a nightly one.
"""

import argparse
import os
import subprocess
import sys
from pathlib import Path

FOLDER = Path(__file__).resolve().parent
TARGETS = sorted(file.stem for file in (FOLDER / "fuzz_targets").glob("*.rs"))
# These let the targets see which code an input has reached, and with what it was compared.
COVERAGE = ["inline-8bit-counters", "level=4", "pc-table", "trace-compares"]


def build():
    flags = ["-Cpasses=sancov-module"]
    flags += [f"-Cllvm-args=-sanitizer-coverage-{option}" for option in COVERAGE]
    environment = {**os.environ, "CARGO_ENCODED_RUSTFLAGS": "\x1f".join(flags)}
    # With an explicit target, build scripts are compiled without these flags.
    host = subprocess.run(["rustc", "--print", "host-tuple"], capture_output=True, text=True,
                          check=True).stdout.strip()
    command = ["cargo", "build", "--release", "--target", host]
    subprocess.run(command, cwd=FOLDER, env=environment, check=True)
    return FOLDER / "target" / host / "release"


def run(programs, target, seconds):
    """Returns whether the target found nothing."""
    corpus, artifacts = FOLDER / "corpus" / target, FOLDER / "artifacts" / target
    corpus.mkdir(parents=True, exist_ok=True)
    artifacts.mkdir(parents=True, exist_ok=True)
    command = [programs / target, corpus, f"-max_total_time={seconds}",
               f"-artifact_prefix={artifacts}/", "-timeout=10", "-rss_limit_mb=2048",
               "-max_len=8192", "-print_final_stats=1"]
    seeds = FOLDER / "seeds" / target
    command += [seeds] if seeds.is_dir() else []
    result = subprocess.run(command, stderr=subprocess.PIPE, text=True, errors="replace")
    lines = result.stderr.splitlines()
    count = next((line.split()[-1] for line in lines if "number_of_executed_units" in line), "?")
    print(f"{target}: {count} inputs, {'no finding' if result.returncode == 0 else 'FAILED'}",
          flush=True)
    if result.returncode:
        print("\n".join(lines[-40:]))
    return result.returncode == 0


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=int, default=60)
    parser.add_argument("targets", nargs="*", metavar="TARGET", default=TARGETS)
    options = parser.parse_args()
    if unknown := set(options.targets) - set(TARGETS):
        sys.exit(f"there is no target {', '.join(unknown)}; the targets are {', '.join(TARGETS)}")
    programs = build()
    results = [run(programs, target, options.seconds) for target in options.targets]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
