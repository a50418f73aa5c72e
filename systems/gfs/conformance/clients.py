"""Uses a cluster through the Python packages hdfs and fsspec, with tokens and with certificates.

Usage: clients.py PROGRAM FIRST_PORT
"""

import secrets
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

import fsspec  # type: ignore[import-not-found]
import hdfs  # type: ignore[import-not-found]
import requests  # type: ignore[import-untyped]
from cluster import HOST, cluster

CONTENT = Random(1).randbytes(300_000)


def expect(actual: Any, expected: Any) -> None:
    if actual != expected:
        raise AssertionError(f"expected {expected!r:.300}, got {actual!r:.300}")


def expect_error(call: Callable[[], Any], words: str) -> None:
    try:
        call()
    except (hdfs.HdfsError, OSError) as error:
        if words not in str(error):
            raise
    else:
        raise AssertionError(f"expected an error with {words!r}")


def session(**settings: Any) -> Any:
    """Returns a session that takes no proxy and no certificates from the environment."""
    new = requests.Session()
    for name, value in {"trust_env": False, **settings}.items():
        setattr(new, name, value)
    return new


def read(client: Any, path: str, **span: int) -> bytes:
    with client.read(path, **span) as reader:
        return reader.read()


def check_hdfs(ann: Any, bob: Any, folder: Path) -> None:
    """Relative paths are in the home directory of ann."""
    ann.write("data/große datei+1", CONTENT, blocksize=65536, permission="640")
    path = "/user/ann/data/große datei+1"
    ann.write(path, iter([b"one", b"two"]), append=True)
    expect(read(ann, path), CONTENT + b"onetwo")
    expect(read(ann, path, offset=65530, length=70000), CONTENT[65530:135530])
    expect(ann.content("data")["length"], len(CONTENT) + 6)
    expect(ann.checksum(path)["algorithm"], "MD5-of-128MD5-of-512CRC32C")
    expect_error(lambda: ann.write(path, b"again"), "already exists")
    expect_error(lambda: read(bob, path), "Permission denied: user=bob, access=READ")
    ann.set_acl(path, "user:bob:r--", clear=False)
    expect(read(bob, path, length=10), CONTENT[:10])
    expect(ann.status("missing", strict=False), None)

    for name in ("a/1", "a/b/2", "3"):
        Path(folder, "up", name).parent.mkdir(parents=True, exist_ok=True)
        Path(folder, "up", name).write_text(name)
    ann.upload("tree", str(folder / "up"), n_threads=3)
    ann.rename("tree", "data")
    expect([files for _, _, files in ann.walk("data/tree")], [["3"], ["1"], ["2"]])
    bob.download("/user/ann/data/tree", str(folder / "down"), n_threads=3)
    expect(Path(folder, "down/a/b/2").read_text(), "a/b/2")
    expect_error(lambda: ann.delete("data"), "is non empty")
    expect(ann.delete("data", recursive=True), True)


def check_fsspec(port: int, token: str) -> None:
    files = fsspec.filesystem("webhdfs", host=HOST, port=port, token=token)
    files.session.trust_env = False
    with files.open("/user/ann/parts", "wb", block_size=100_000, permissions=0o640) as file:
        for start in range(0, len(CONTENT), 50_000):
            file.write(CONTENT[start : start + 50_000])
    files.mv("/user/ann/parts", "/user/ann/whole")
    expect(files.cat_file("/user/ann/whole", 1000, 200_000), CONTENT[1000:200_000])
    expect(files.info("/user/ann/whole")["permission"], "640")
    expect(files.glob("/user/*/wh*"), ["/user/ann/whole"])
    files.rm("/user/ann/whole")
    expect_error(lambda: files.info("/user/ann/whole"), "File does not exist")


def check_tokens(program: str, port: int, folder: Path) -> None:
    tokens = {user: secrets.token_hex(16) for user in ("admin", "ann", "bob")}
    users = "".join(f"{user}::{token}\n" for user, token in tokens.items())
    with cluster(program, port, users, "--superuser=admin") as ports:
        urls = [f"http://{HOST}:{port}" for port in ports]
        admin, ann, bob = (
            hdfs.TokenClient(url, token, session=session())
            for url, token in zip(urls, tokens.values(), strict=True)
        )
        admin.makedirs("/user/ann")
        admin.set_owner("/user/ann", owner="ann")
        check_hdfs(ann, bob, folder)
        check_fsspec(ports[0], tokens["ann"])
        impostor = hdfs.InsecureClient(urls[0], user="admin", session=session())
        expect_error(lambda: impostor.list("/"), "Authentication")


def check_certificates(program: str, port: int, folder: Path) -> None:
    def issue(name: str, *flags: str) -> tuple[str, str]:
        pair = (f"{folder}/{name}.pem", f"{folder}/{name}.key")
        request = ["openssl", "req", "-x509", "-nodes", "-newkey", "ec"]
        request += ["-pkeyopt", "ec_paramgen_curve:P-256"]
        request += ["-subj", f"/CN={name}", "-out", pair[0], "-keyout", pair[1], *flags]
        subprocess.run(request, check=True, capture_output=True)
        return pair

    authority = issue("authority", "-addext", "keyUsage=keyCertSign")
    signed = ["-CA", authority[0], "-CAkey", authority[1], "-addext", "basicConstraints=CA:false"]
    node = issue("node", *signed, "-addext", f"subjectAltName=IP:{HOST}")
    flags = [f"--cert-file={node[0]}", f"--key-file={node[1]}", f"--trusted-ca-file={authority[0]}"]
    with cluster(program, port, "ann:supergroup:\n", *flags) as ports:
        ann, bob, stranger, nobody = (
            hdfs.Client(f"https://{HOST}:{ports[0]}", session=session(verify=authority[0], cert=it))
            for it in (issue("ann", *signed), issue("bob", *signed), issue("stranger"), None)
        )
        ann.write("/secret", CONTENT, permission="600")
        expect((ann.status("/secret")["owner"], read(ann, "/secret")), ("ann", CONTENT))
        expect_error(lambda: read(bob, "/secret"), "Permission denied: user=bob")
        for client in (stranger, nobody):
            expect_error(lambda client=client: client.list("/"), "")  # type: ignore[misc]


def main() -> None:
    program, port = sys.argv[1], int(sys.argv[2])
    with tempfile.TemporaryDirectory() as folder:
        check_tokens(program, port, Path(folder))
        check_certificates(program, port, Path(folder))
    print("hdfs and fsspec work, with tokens and with certificates")


if __name__ == "__main__":
    main()
