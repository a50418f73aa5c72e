#!/usr/bin/env python3
"""Follows the recipes of docs/operations.md with real nodes, and makes the mistakes that operators make.

SYNOD=target/release/synod tests/operations.py [Operations.test_name]
"""

import base64
import concurrent.futures
import fcntl
import json
import os
import select
import shutil
import socket
import subprocess
import tempfile
import time
import unittest
import urllib.error
import urllib.request

SYNOD = os.path.abspath(os.environ.get("SYNOD", "target/release/synod"))
TIMEOUT = 20
LOST_DATA = 3
KEY = {"key": "aw=="}


def clients(name):
    return f"http://127.0.0.1:{19000 + ord(name)}"


def peers(name):
    return f"http://127.0.0.1:{19200 + ord(name)}"


def founders(names):
    return "--initial-cluster=" + ",".join(f"{name}={peers(name)}" for name in names)


def post(name, path, request):
    with urllib.request.urlopen(f"{clients(name)}/v3/{path}", json.dumps(request).encode(), TIMEOUT) as response:
        return response.read()


def members(name):
    listed = json.loads(post(name, "cluster/member/list", {"linearizable": True}))["members"]
    return {member.get("name", ""): member for member in listed}


def status(name):
    return json.loads(post(name, "maintenance/status", {}))


def leader(names):
    """Returns the one of these nodes that leads, if there is one."""
    return next((name for name in names if (it := status(name)).get("leader") == it["header"]["member_id"]), None)


def relay_while(listener, name, holds):
    """Passes one connection on to a node, and closes it at the first bytes for which a condition is false."""
    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", 19000 + ord(name))) as node:
        while True:
            source = select.select([client, node], [], [], TIMEOUT)[0][0]
            received = source.recv(1 << 16)
            if not received or not holds():
                return
            (node if source is client else client).sendall(received)


class Operations(unittest.TestCase):
    def setUp(self):
        self.folder, self.nodes = tempfile.mkdtemp(), {}
        self.addCleanup(shutil.rmtree, self.folder)

    def start(self, name, *flags):
        own = [f"--advertise-client-urls={clients(name)}", f"--initial-advertise-peer-urls={peers(name)}"]
        command = [SYNOD, "serve", f"--name={name}", f"--data-dir={name}", *own, *flags]
        node = subprocess.Popen(command, cwd=self.folder, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        self.addCleanup(node.wait)
        self.addCleanup(node.kill)
        self.nodes[name] = node
        return node

    def kill(self, name):
        self.nodes[name].kill()
        self.nodes[name].wait()

    def wipe(self, name):
        self.kill(name)
        shutil.rmtree(f"{self.folder}/{name}")

    def wait_for_voters(self, names):
        """Waits until each of these nodes lists exactly them as voters."""
        def agrees(name):
            try:
                return {other for other, member in members(name).items() if not member.get("isLearner")} == set(names)
            except OSError:
                return False
        self.wait_until(lambda: all(map(agrees, names)), f"{names} do not become the voters")

    def wait_until(self, holds, failure):
        deadline = time.monotonic() + TIMEOUT
        while not holds():
            self.assertLess(time.monotonic(), deadline, failure)
            time.sleep(0.02)

    def found(self, names):
        for name in names:
            self.start(name, founders(names))
        self.wait_for_voters(names)
        post(names[0], "kv/put", KEY)

    def assert_serves(self, names):
        self.wait_for_voters(names)
        for name in names:
            self.assertIn("kvs", json.loads(post(name, "kv/range", KEY)))

    def test_every_node_can_lose_its_disk_twice(self):
        self.found("abc")
        for name in "abcabc":
            self.wipe(name)
            self.start(name, founders("abc"), "--rejoin=" + ",".join(map(clients, "abc")))
            self.assert_serves("abc")
        self.kill("a")
        self.start("a", founders("abc"))
        self.assert_serves("abc")

    def test_a_sole_founder_without_its_disk_does_not_split_the_cluster(self):
        self.found("a")
        for names in ("ab", "abc"):
            self.start(names[-1], f"--join={clients('a')}")
            self.assert_serves(names)
        self.kill("a")
        self.start("a", founders("a"))
        self.assert_serves("abc")
        self.wipe("a")
        self.assertEqual(self.start("a", founders("a")).wait(TIMEOUT), LOST_DATA)
        self.wipe("a")
        self.start("a", founders("a"), f"--rejoin={clients('b')}")
        self.assert_serves("abc")

    def test_a_learner_without_its_disk_stays_a_learner(self):
        self.found("a")
        post("a", "cluster/member/add", {"peerURLs": [peers("b")], "isLearner": True})
        known = {None}
        for is_interrupted in (False, False, True):
            if is_interrupted:  # The node stops after it has removed its old self.
                with socket.create_server(("127.0.0.1", 0)) as relay:
                    relay.settimeout(TIMEOUT)
                    node = self.start("b", f"--join=http://127.0.0.1:{relay.getsockname()[1]}")
                    relay_while(relay, "a", lambda: "b" in members("a"))
                self.assertNotEqual(node.wait(TIMEOUT), 0)
                self.assertEqual(set(members("a")), {"a"})
            self.start("b", f"--join={clients('a')}")
            self.wait_until(lambda: members("a").get("b", {}).get("ID") not in known, "b does not join")
            known.add(members("a")["b"]["ID"])
            for _ in range(50):  # A promotion would take a few entries of the log.
                post("a", "kv/put", KEY)
            self.assertTrue(members("a")["b"].get("isLearner"))
            self.wipe("b")

    def test_a_rejoin_continues_after_the_old_self_is_removed(self):
        self.found("a")
        post("a", "cluster/member/add", {"peerURLs": [peers("b")], "isLearner": True})
        flags = [founders("ab"), "--initial-cluster-state=existing"]
        self.start("b", *flags)
        self.wait_until(lambda: "b" in members("a"), "b does not join")
        self.wipe("b")
        with socket.create_server(("127.0.0.1", 0)) as relay:
            relay.settimeout(TIMEOUT)
            node = self.start("b", *flags, f"--rejoin=http://127.0.0.1:{relay.getsockname()[1]}")
            relay_while(relay, "a", lambda: "b" in members("a"))
        self.assertNotEqual(node.wait(TIMEOUT), 0)
        self.assertEqual(set(members("a")), {"a"})
        self.start("b", *flags, f"--rejoin={clients('a')}")
        self.wait_until(lambda: "b" in members("a"), "b does not join again")
        self.assertTrue(members("a")["b"].get("isLearner"))

    def test_a_leader_with_a_hung_disk_is_replaced(self):
        for name in "abc":
            self.start(name, founders("abc"), f"--disk-gate={name}.gate")
        self.wait_for_voters("abc")
        old = leader("abc")
        others = "abc".replace(old, "")
        with open(f"{self.folder}/{old}.gate") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            post(others[0], "kv/put", KEY)
            self.wait_until(lambda: leader(others), f"{old} still leads")
        self.assert_serves("abc")

    def test_long_transactions_cause_no_election(self):
        self.found("abc")
        for first in range(0, 10_000, 125):
            keys = (base64.b64encode(b"k%05d" % key).decode() for key in range(first, first + 125))
            post("a", "kv/txn", {"success": [{"requestPut": {"key": key}} for key in keys]})
        count = {"requestRange": {**KEY, "range_end": "bA==", "count_only": True}}
        term, name = status("a")["raftTerm"], leader("abc")
        with concurrent.futures.ThreadPoolExecutor(150) as pool:
            # A slow machine may not answer all of them in time.
            requests = [pool.submit(post, name, "kv/txn", {"success": [count] * 128}) for _ in range(150)]
        self.assertTrue(any(request.exception() is None for request in requests))
        self.assertEqual([status(name)["raftTerm"] for name in "abc"], [term] * 3)

    def test_bench_measures_a_cluster_with_tls_and_users(self):
        def run(*command):
            return subprocess.run(command, cwd=self.folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
        self.found("a")
        for path, request in [("user/add", {"name": "root", "password": "secret"}), ("role/add", {"name": "root"}),
                              ("user/grant", {"user": "root", "role": "root"}), ("enable", {})]:
            post("a", f"auth/{path}", request)
        self.kill("a")
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=nobody", "-out", "crt", "-keyout", "key",
            "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE").check_returncode()
        self.start("a", founders("a"), "--cert-file=crt", "--key-file=key", "--trusted-ca-file=crt", "--client-cert-auth")
        bench = [SYNOD, "bench", "put", "--endpoints", clients("a").replace("http", "https"), "--cacert=crt", "--cert=crt",
                 "--key=key", "--clients=4", "--rate=100", "--keys=10", "--seconds=1", "--json", "--chart=chart.html"]
        self.wait_until(lambda: "refused" not in run(*bench).stdout, "a does not start")
        self.assertIn("permission denied", run(*bench).stdout)
        result = json.loads(run(*bench, "--user=root:secret").stdout)
        self.assertEqual((result["errors"], result["rate"]), (0, 100))
        self.assertGreater(result["requests"], 0)
        with open(f"{self.folder}/chart.html") as chart:
            self.assertIn("<svg", chart.read())

    def test_removed_nodes_stop_even_if_they_were_down(self):
        self.found("abc")
        self.kill("c")
        post("a", "cluster/member/remove", {"ID": members("a")["c"]["ID"]})
        self.assertEqual(self.start("c", founders("abc")).wait(TIMEOUT), 0)
        post("a", "cluster/member/remove", {"ID": members("a")["b"]["ID"]})
        self.assertEqual(self.nodes["b"].wait(TIMEOUT), 0)
        self.assert_serves("a")

    def test_a_node_may_be_killed_as_soon_as_it_is_removed(self):
        self.found("ab")
        post("a", "cluster/member/remove", {"ID": members("a")["b"]["ID"]})
        self.wipe("b")
        self.assert_serves("a")

    def test_a_member_that_never_started_does_not_replace_the_last_voter(self):
        self.found("a")
        post("a", "cluster/member/add", {"peerURLs": [peers("b")]})
        with self.assertRaises(urllib.error.HTTPError) as refusal:
            post("a", "cluster/member/remove", {"ID": members("a")["a"]["ID"]})
        self.assertIn(b"not enough started members", refusal.exception.read())

    def test_a_failed_join_leaves_the_log_in_place(self):
        self.found("a")
        self.kill("a")
        self.assertNotEqual(self.start("a", f"--join={clients('b')}").wait(TIMEOUT), 0)
        self.start("a", founders("a"))
        self.assert_serves("a")

    def test_a_backup_from_a_node_without_a_leader_can_be_restored(self):
        self.found("ab")
        self.wipe("b")
        with open(f"{self.folder}/backup", "wb") as backup:
            for line in post("a", "maintenance/snapshot", {}).splitlines():
                backup.write(base64.b64decode(json.loads(line)["result"]["blob"]))
        self.wipe("a")
        flags = [founders("abc"), "--initial-cluster-token=second"]
        for name in "abc":
            command = [SYNOD, "restore", "backup", f"--name={name}", f"--data-dir={name}", *flags]
            subprocess.run(command, cwd=self.folder, check=True, stdout=subprocess.DEVNULL)
            self.start(name, *flags)
        self.assert_serves("abc")


if __name__ == "__main__":
    unittest.main()
