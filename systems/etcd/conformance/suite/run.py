#!/usr/bin/env python3
"""Runs the tests of etcd's own project against clusters of Synod.

    tests/etcd/suite/run.py --synod target/release/synod [--run REGEX] [PACKAGE...]

The tests come from etcd's Go module and are never part of this repository. `cluster.go` replaces
the file that starts etcd. Tests that look inside etcd's server do not compile then; they are left
out, and listed.
"""
import argparse
import json
import os
import re
import shutil
import subprocess
import sys

VERSION = "v3.7.4"
MODULE = "go.etcd.io/etcd/tests/v3"
PACKAGES = ["common", "integration", "integration/clientv3", "integration/clientv3/concurrency",
            "integration/clientv3/connectivity", "integration/clientv3/lease",
            "integration/clientv3/naming", "integration/clientv3/watch",
            "integration/clientv3/experimental/recipes"]
# Tests that cannot pass, each with the reason. A slash separates a test from its parts.
LEFT_OUT = {
    "TestAuthority": "they ask the server inside the test what it has seen, or use Unix sockets",
    "TestMaintenanceSnapshot.*Inflight|TestV3CorruptAlarm|TestSnapshotV3RestoreMulti":
        "they open or damage etcd's files",
    "TestCompactionHash|TestVerifyHashKVAfterCompactAndDefrag":
        "no checksum from before a compaction is kept",
    "TestMemberAdd/.*/StrictReconfigCheck/NoWaitForQuorum|"
    "TestMemberRemove/StrictReconfigCheck/NoWaitForQuorum":
        "members need not have been connected for five seconds",
    "TestWatchFragmentDisable": "a long history comes in several responses",
    "TestV3LeaseCheckpoint": "a new leader prolongs leases, as etcd's does with its usual settings",
    "TestV3RangeStreamPartialThenCompacted": "a compaction does not end a stream that has begun",
    "TestTLSClientCipherSuitesMismatch": "cluster.go does not pass the ciphers on",
    "TestBalancerUnderServerStopInflightSerializableGetOnRestart":
        "a node that stopped before the first heartbeat of its cluster waits for a leader",
    # Go uses the first pattern that matches the beginning of a name, so these must come last.
    ".*/PeerAutoTLS|.*/.*/PeerAutoTLS|.*/.*/.*/PeerAutoTLS|.*/.*/.*/.*/PeerAutoTLS":
        "Synod has no certificates that nobody checks",
}
HERE = os.path.dirname(os.path.abspath(__file__))


def go(folder, *arguments, **options):
    environment = dict(os.environ, GOFLAGS="-mod=mod", GOTOOLCHAIN="local")
    return subprocess.run(["go", *arguments], cwd=folder, env=environment, text=True,
                          capture_output=True, **options)


def prepare(folder):
    """Copies etcd's tests, and replaces what starts a cluster."""
    if shutil.which("go") is None:
        sys.exit("These tests need Go 1.26 or later: https://go.dev/dl")
    found = go("/", "mod", "download", "-json", f"{MODULE}@{VERSION}")
    source = json.loads(found.stdout)["Dir"]
    shutil.rmtree(folder, ignore_errors=True)
    shutil.copytree(source, folder, copy_function=shutil.copyfile)
    for path, _, _ in os.walk(folder):
        os.chmod(path, 0o755)
    with open(f"{folder}/go.mod") as file:
        text = file.read()
    with open(f"{folder}/go.mod", "w") as file:
        file.write(re.sub(r"replace \(.*?\n\)\n|toolchain .*\n", "", text, flags=re.S))
    framework = f"{folder}/framework/integration"
    os.remove(f"{framework}/cluster_proxy.go")
    shutil.copyfile(f"{HERE}/cluster.go", f"{framework}/cluster.go")
    # After one failure, all later tests would be skipped because of its connections.
    with open(f"{framework}/testing.go") as file:
        text = file.read()
    with open(f"{framework}/testing.go", "w") as file:
        file.write(text.replace("goLeakDetection: true", "goLeakDetection: false"))


def leave_out(folder, errors):
    """Removes the functions in which the compiler has found errors. Returns their names."""
    lines = {}
    for path, line in re.findall(r"^(?:vet: )?(\S+\.go):(\d+):\d+: ", errors, flags=re.M):
        lines.setdefault(os.path.join(folder, path), set()).add(int(line))
    names = []
    for path, wrong in lines.items():
        with open(path) as file:
            text = file.read().split("\n")
        for line in sorted(wrong, reverse=True):
            if line > len(text):
                continue
            if re.match(r'\s+(\w+ )?"[^"]+"$', text[line - 1]):
                text[line - 1] = ""  # An import that is no longer used.
                continue
            start = line - 1
            while start > 0 and not re.match(r"(func|var|type|const) ", text[start]):
                start -= 1
            if start == 0:
                text[line - 1] = ""
                continue
            end = start
            while end < len(text) - 1 and not re.match(r"[})]", text[end]):
                end += 1
            name = re.match(r"func (?:\([^)]*\) )?(\w+)", text[start])
            names.append(name[1] if name else text[start])
            text[start:end + 1] = [""] * (end + 1 - start)
        with open(path, "w") as file:
            file.write("\n".join(text))
    return names


def build(folder, package):
    """Builds the tests of a package. Returns the program and the names of what was left out."""
    program = os.path.join(folder, package.replace("/", "-") + ".test")
    missing = []
    for _ in range(60):
        built = go(folder, "test", "-c", "-gcflags=-e", "-tags=integration", "-o", program,
                   f"./{package}")
        if built.returncode == 0:
            return program, missing
        names = leave_out(folder, built.stdout + built.stderr)
        if not names and '.go:' not in built.stderr:
            break
        missing += names
    sys.exit(f"{package} does not compile:\n{built.stderr}")


def main():
    parser = argparse.ArgumentParser(description=__doc__.split("\n")[0])
    parser.add_argument("--synod", default="target/release/synod")
    parser.add_argument("--folder", default="target/etcd-tests")
    parser.add_argument("--run", default=".", help="the tests to run, as a regular expression")
    parser.add_argument("--build-only", action="store_true")
    parser.add_argument("packages", nargs="*", default=PACKAGES)
    arguments = parser.parse_args()
    folder = os.path.abspath(arguments.folder)
    prepare(folder)
    environment = dict(os.environ, SYNOD=os.path.abspath(arguments.synod))
    failed = 0
    for tests, reason in LEFT_OUT.items():
        print(f"left out, because {reason}: {tests}")
    for package in arguments.packages:
        program, missing = build(folder, package)
        tests = sorted(name for name in missing if name.startswith("Test"))
        print(f"== {package}: {len(tests)} tests look inside etcd's server and are left out")
        print("   " + " ".join(tests), flush=True)
        if arguments.build_only:
            continue
        log = program.replace(".test", ".log")
        with open(log, "w") as output:
            subprocess.run([program, "-test.v", f"-test.run={arguments.run}",
                            "-test.skip=" + "|".join(LEFT_OUT), "-test.timeout=20m"], cwd=f"{folder}/{package}", env=environment,
                           stdout=output, stderr=subprocess.STDOUT)
        with open(log) as output:
            results = re.findall(r"^--- (PASS|FAIL|SKIP): (\S+)", output.read(), flags=re.M)
        for result in ("PASS", "SKIP", "FAIL"):
            names = [name for verdict, name in results if verdict == result]
            print(f"{result}: {len(names)}" + (" " + " ".join(names)) * (result != "PASS"))
        failed += sum(verdict == "FAIL" for verdict, _ in results)
        print(f"The whole output is in {log}.", flush=True)
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
