#!/usr/bin/env python3
"""Runs the commands in docs/systems/etcd/tour.md on a new cluster, and compares what they print.

    tests/etcd/tour.py [--synod PROGRAM]

`etcdctl` must be installed. Blocks of the kind `console` have a command after each `$ `, and then its
output, in which `…` stands for any text.
"""
import argparse
import os
import re
import subprocess
import sys
import tempfile

PAGE = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../../docs/systems/etcd/tour.md")
END = "end of the output"


def steps():
    """Returns the commands with their expected outputs."""
    with open(PAGE) as page:
        blocks = re.findall(r"```console\n(.*?)```", page.read(), flags=re.S)
    for step in re.split(r"^\$ ", "".join(blocks), flags=re.M)[1:]:
        command, _, output = step.partition("\n")
        yield command, output


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--synod", default="target/release/synod")
    synod = os.path.abspath(parser.parse_args().synod)
    with tempfile.TemporaryDirectory() as folder:
        os.symlink(synod, f"{folder}/synod")
        path = f"{folder}:{os.environ['PATH']}"
        environment = dict(os.environ, PATH=path)
        environment.pop("ETCDCTL_API", None)
        cluster = subprocess.Popen(["synod", "up", "--json"], cwd=folder, env=environment,
                                   stdout=subprocess.DEVNULL)
        shell = subprocess.Popen(["bash"], cwd=folder, env=environment, text=True,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                 stderr=subprocess.STDOUT)

        def run(command):
            shell.stdin.write(f"{command}\necho '{END}'\n")
            shell.stdin.flush()
            return "".join(iter(shell.stdout.readline, f"{END}\n"))

        wrong = 0
        try:
            run("until etcdctl get x > /dev/null 2>&1; do sleep 0.1; done")
            for command, expected in steps():
                output = run(command)
                pattern = ".*".join(re.escape(part) for part in expected.split("…"))
                if not re.fullmatch(pattern, output, flags=re.S):
                    wrong += 1
                    print(f"$ {command}\n{output}expected:\n{expected}")
        finally:
            run("kill $(cat joined) 2> /dev/null")
            shell.kill()
            cluster.terminate()
            cluster.wait()
    print(f"{wrong} commands print something else than docs/systems/etcd/tour.md says")
    sys.exit(wrong > 0)


if __name__ == "__main__":
    main()
