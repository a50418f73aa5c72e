#!/usr/bin/env python3
"""Moves a store from etcd to Synod and back with the real programs, and compares it at each stop.

    backups.py [--synod PROGRAM] [--etcd FOLDER] [--port FIRST]

The folder has `etcd` and `etcdctl`, and from version 3.6 on `etcdutl`. Without it, they are searched
in PATH. The nodes use two ports on the loopback interface.
"""
import argparse
import base64
import contextlib
import json
import os
import random
import shlex
import shutil
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

PARSER = argparse.ArgumentParser(description=__doc__.split("\n")[0])
PARSER.add_argument("--synod", default="target/release/synod")
PARSER.add_argument("--etcd")
PARSER.add_argument("--port", type=int, default=23940)
ARGUMENTS = PARSER.parse_args()
SYNOD = os.path.abspath(ARGUMENTS.synod)
ETCD, ETCDCTL, ETCDUTL = (
    shutil.which(name, path=ARGUMENTS.etcd and os.path.abspath(ARGUMENTS.etcd))
    for name in ["etcd", "etcdctl", "etcdutl"]
)
URL, PEER = (f"http://127.0.0.1:{ARGUMENTS.port + offset}" for offset in [0, 1])
SAME_REVISION = "--bump-revision=0"
FOUNDER = ["--name=a", f"--initial-cluster=a={PEER}", f"--initial-advertise-peer-urls={PEER}"]
PORTS = [f"--listen-client-urls={URL}", f"--advertise-client-urls={URL}", f"--listen-peer-urls={PEER}"]
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))
ALL = {"key": "AA==", "range_end": "AA=="}


def run(*command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
    return done.stdout


def etcdctl(*arguments):
    login = ["--user=root:secret", "--dial-timeout=60s", "--command-timeout=60s"]
    return run(ETCDCTL, f"--endpoints={URL}", *login, *arguments)


def call(path, token=None, **request):
    headers = {"authorization": token} if token else {}
    request = urllib.request.Request(f"{URL}/v3/{path}", json.dumps(request).encode(), headers)
    try:
        return json.load(HTTP.open(request, timeout=60))
    except urllib.error.HTTPError as error:
        return {"error": json.load(error)["message"]}


def log_in(name="root", password="secret"):
    return call("auth/authenticate", name=name, password=password)["token"]


def b64(text):
    return base64.b64encode(text.encode()).decode()


@contextlib.contextmanager
def node(program, data, *flags):
    with open(f"{data}.output", "w+") as output:
        command = [*program, f"--data-dir={data}", *FOUNDER, *PORTS, *flags]
        process = subprocess.Popen(command, stdout=output, stderr=output)
        try:
            deadline = time.time() + 60
            while True:
                output.seek(0)
                assert process.poll() is None and time.time() < deadline, output.read()
                with contextlib.suppress(OSError):
                    HTTP.open(f"{URL}/health", timeout=10)
                    break
                time.sleep(0.1)
            yield
        finally:
            process.terminate()
            process.wait()


def write(seed, token):
    """Adds keys of all sizes, deletions, leases, a user, a role, and a compaction in between."""
    draw = random.Random(seed)
    leases = [seed, -seed]
    for lease in leases:
        assert "error" not in call("lease/grant", token, ID=lease, TTL=5000 + seed)
    for step in range(120):
        puts = [
            {"request_put": {
                "key": b64(f"key{number}"),
                "value": b64("v" * draw.choice([0, 10, 100, 100, 3000, 9000])),
                "lease": draw.choice([0, 0, *leases]),
            }}
            for number in draw.sample(range(1500), 20)
        ]
        revision = call("kv/txn", token, success=puts)["header"]["revision"]
        first = f"key{draw.randrange(20, 150)}"
        call("kv/deleterange", token, key=b64(first), range_end=b64(first + "5"))
        if step == 100:
            call("kv/compaction", token, revision=revision, physical=True)
    call("kv/put", token, key=b64(f"large{seed}"), value=b64("v" * 1_000_000))
    name = f"user{seed}"
    call("auth/user/add", token, name=name, password=f"password{seed}")
    call("auth/role/add", token, name=name)
    call("auth/role/grant", token, name=name, perm={"key": b64("key1"), "range_end": b64("key2")})
    assert "error" not in call("auth/user/grant", token, user=name, role=name)


def content():
    """Returns everything that clients can read, and checks the passwords."""
    token = log_in()

    def read(path, **request):
        return {name: value for name, value in call(path, token, **request).items() if name != "header"}

    revision = int(call("kv/range", token, key="AA==")["header"]["revision"])
    first = next(at for at in range(1, revision + 1) if "error" not in read("kv/range", key="AA==", revision=at))
    leases = sorted(lease["ID"] for lease in read("lease/leases")["leases"])
    leases = [read("lease/timetolive", ID=lease, keys=True) for lease in leases]
    users, roles = read("auth/user/list")["users"], read("auth/role/list")["roles"]
    for name in set(users) - {"root"}:
        own = log_in(name, name.replace("user", "password"))
        assert "error" not in call("kv/range", own, key=b64("key1"))
        assert "denied" in call("kv/range", own, key=b64("key2"))["error"]
    assert "error" in call("kv/range", key=b64("key1"))
    return {
        "revisions": (first, revision),
        "keys": [read("kv/range", revision=at, **ALL) for at in [first, (first + revision) // 2, 0]],
        "checksum": json.loads(etcdctl("endpoint", "hashkv", "--write-out=json"))[0]["HashKV"]["hash"],
        "leases": [(it["ID"], it["grantedTTL"], sorted(it.get("keys", []))) for it in leases],
        "users": {name: read("auth/user/get", name=name) for name in users},
        "roles": {name: read("auth/role/get", role=name) for name in roles if name != "root"},
    }


def expect(expected, stop):
    different = [name for name, value in content().items() if value != expected[name]]
    assert not different, f"{stop}: {different} differ"
    print(f"equal: {stop}")


def to_synod():
    """Fills an etcd, whose data then reaches Synod in each of three ways."""
    with node([ETCD], "etcd"):
        write(1, None)
        call("auth/user/add", name="root", password="secret")
        call("auth/role/add", name="root")
        call("auth/user/grant", user="root", role="root")
        call("auth/enable")
        expected = content()
        etcdctl("snapshot", "save", "etcd.db")
        run(SYNOD, "migrate", URL, "--user=root:secret", "--data-dir=migrated", *FOUNDER)
    run(SYNOD, "restore", "etcd.db", SAME_REVISION, "--data-dir=restored", *FOUNDER)
    command = [SYNOD, "serve", "--data-dir=etcd", *FOUNDER, *PORTS]
    refusal = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    run(SYNOD, *shlex.split(refusal.stderr.split("`")[1])[1:], SAME_REVISION)
    for data in ["migrated", "restored", "etcd/synod"]:
        with node([SYNOD, "serve"], data):
            expect(expected, f"Synod in {data}")


def to_etcd():
    with node([SYNOD, "serve"], "restored"):
        write(2, log_in())
        expected = content()
        etcdctl("snapshot", "save", "synod.db")
    tool = ETCDUTL or ETCDCTL
    status = json.loads(run(tool, "snapshot", "status", "synod.db", "--write-out=json"))
    assert status["revision"] == expected["revisions"][1], status
    if ETCDUTL:
        # The command writes to the file.
        hashed = json.loads(run(tool, "hashkv", shutil.copy("synod.db", "copy.db"), "--write-out=json"))
        assert hashed["hash"] == expected["checksum"], hashed
    run(tool, "snapshot", "restore", "synod.db", "--data-dir=back", *FOUNDER)
    with node([ETCD], "back"):
        expect(expected, "etcd from a backup of Synod")
        # bbolt splits and merges the pages that Synod has written.
        write(3, log_in())
        expected = content()
        etcdctl("snapshot", "save", "again.db")
    run(tool, "snapshot", "status", "again.db")
    run(SYNOD, "restore", "again.db", SAME_REVISION, "--data-dir=again", *FOUNDER)
    with node([SYNOD, "serve"], "again"):
        expect(expected, "Synod after the round trip")


if __name__ == "__main__":
    assert ETCD and ETCDCTL, "etcd and etcdctl must be installed"
    os.environ["ETCDCTL_API"] = "3"
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        to_synod()
        to_etcd()
