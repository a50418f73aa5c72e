"""Uses a cluster through redis-cli and redis-py, with a password and TLS.

Usage: clients.py PROGRAM FIRST_PORT
"""

import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import redis  # type: ignore[import-not-found]
from servers import HOST, cluster

PASSWORD = "open sesame"


def expect(actual: Any, expected: Any) -> None:
    if actual != expected:
        raise AssertionError(f"expected {expected!r}, got {actual!r}")


def shell(port: int, flags: list[str], *words: str, text: str = "") -> str:
    """Returns what redis-cli prints."""
    command = ["redis-cli", "-h", HOST, "-p", str(port), "--no-auth-warning", *flags, *words]
    result = subprocess.run(
        command, input=text, capture_output=True, text=True, timeout=60, check=False
    )
    return (result.stdout + result.stderr).strip()


def check_shell(ports: list[int], tls: list[str]) -> None:
    login = [*tls, "-a", PASSWORD]
    expect(shell(ports[0], login, "set", "greeting", "hello"), "OK")
    expect(shell(ports[1], login, "get", "greeting"), "hello")
    expect(shell(ports[2], [*login, "-n", "1"], "exists", "greeting"), "0")
    expect(shell(ports[2], [*login, "-3"], text="hset h a 1\nhgetall h\n"), "1\na 1")
    load = "".join(f"rpush numbers {number}\r\n" for number in range(100))
    expect(shell(ports[0], login, "--pipe", text=load).splitlines()[-1], "errors: 0, replies: 100")
    expect(sorted(shell(ports[1], login, "--scan").split()), ["greeting", "h", "numbers"])
    expect('"numbers"\' has 100 items' in shell(ports[2], login, "--bigkeys"), True)
    expect(shell(ports[0], tls, "get", "greeting"), "NOAUTH Authentication required.")
    expect("WRONGPASS" in shell(ports[0], [*tls, "-a", "guess"], "get", "greeting"), True)
    # One client has no TLS, and the other one has no certificate.
    for flags in ([], tls[:3]):
        expect("hello" in shell(ports[0], [*flags, "-a", PASSWORD], "get", "greeting"), False)


def check_dump(ports: list[int], folder: str) -> None:
    """Saves a consistent cluster as redis-cli does, and lets Redis' own tool read the file."""
    expect(shell(ports[0], [], text="set a 1 ex 1000\nselect 3\nrpush b 1 2\n"), "OK\nOK\n2")
    expect("success" in shell(ports[1], ["--rdb", f"{folder}/dump.rdb"]), True)
    report = subprocess.check_output(["redis-check-rdb", f"{folder}/dump.rdb"], text=True)
    expect("2 keys read" in report and "1 expires" in report, True)


def check_library(first: Any, second: Any) -> None:
    expect(first.flushdb(), True)
    expect(first.client_getname(), "check")
    expect(first.info()["redis_mode"], "standalone")
    expect(first.config_get("databases"), {"databases": "16"})
    expect(first.set("session", "x", ex=1000), True)
    expect(900 < second.ttl("session") <= 1000, True)
    expect(first.pipeline().incr("visits").incrby("visits", 4).execute(), [1, 5])
    unguarded = first.pipeline(transaction=False)
    expect(unguarded.sadd("tags", "a", "b").get("visits").execute(), [2, "5"])
    expect(set(second.smembers("tags")), {"a", "b"})
    expect(first.zadd("scores", {"a": 1.5, "b": -2}), 2)
    ranking = second.zrange("scores", 0, -1, withscores=True)
    expect([tuple(pair) for pair in ranking], [("b", -2.0), ("a", 1.5)])
    fields = {f"field {number}": str(number) for number in range(500)}
    expect(first.hset("large", mapping=fields), 500)
    expect(dict(second.hscan_iter("large")), fields)
    expect(set(second.scan_iter(match="s*")), {"session", "scores"})
    for client, value in ((first, "milk"), (second, "eggs")):
        client.execute_command("DYNAMO.PUT", "cart", "", value)
    context, values = first.execute_command("DYNAMO.GET", "cart")
    expect(sorted(values), ["eggs", "milk"])
    second.execute_command("DYNAMO.PUT", "cart", context, "eggs,milk")
    expect(first.execute_command("DYNAMO.GET", "cart")[1], ["eggs,milk"])


def check_queue(first: Any, second: Any) -> None:
    expect(first.pipeline().set("lock", "x", nx=True).delete("lock", "other").execute(), [True, 1])
    with ThreadPoolExecutor() as pool:
        job = pool.submit(second.blpop, "jobs", 30)
        first.rpush("jobs", "one")
        expect(tuple(job.result()), (b"jobs", b"one"))


def check_revocation(client: Any, folder: Path) -> None:
    """Replaces the trusted CA, which must end the subscription of a client that it has admitted."""
    subscriber = client.pubsub()
    subscriber.subscribe("news")
    expect(subscriber.get_message(timeout=30)["type"], "subscribe")
    (folder / "other").mkdir()
    other, _, _ = create_certificates(folder / "other")
    Path(other).replace(folder / "ca.pem")
    try:
        subscriber.get_message(timeout=30)
    except redis.ConnectionError:
        return
    raise AssertionError("the connection of a revoked client stays open")


def create_certificates(folder: Path) -> tuple[str, str, str]:
    """Returns the files of an authority, of a certificate for loopback, and of its key."""
    common = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1"
    for own in (
        "-subj /CN=authority -keyout ca.key -out ca.pem -addext keyUsage=keyCertSign",
        (
            "-subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key "
            f"-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:{HOST}"
        ),
    ):
        subprocess.run(f"{common} {own}".split(), cwd=folder, check=True, capture_output=True)
    return f"{folder}/ca.pem", f"{folder}/node.pem", f"{folder}/node.key"


def main() -> None:
    program, port = sys.argv[1:]
    with tempfile.TemporaryDirectory() as folder:
        authority, certificate, key = create_certificates(Path(folder))
        Path(folder, "password").write_text(PASSWORD + "\n")
        flags = [f"--cert-file={certificate}", f"--key-file={key}"]
        flags += [f"--trusted-ca-file={authority}", f"--requirepass-file={folder}/password"]
        with cluster(program, int(port), "--leaderless", *flags) as ports:
            check_shell(
                ports, ["--tls", "--cacert", authority, "--cert", certificate, "--key", key]
            )
            options: dict[str, Any] = {"password": PASSWORD, "db": 3, "client_name": "check"}
            options |= {"ssl": True, "ssl_ca_certs": authority, "decode_responses": True}
            options |= {"ssl_certfile": certificate, "ssl_keyfile": key}
            for protocol in (2, 3):
                check_library(
                    *(redis.Redis(HOST, p, protocol=protocol, **options) for p in ports[:2])
                )
            check_revocation(redis.Redis(HOST, ports[0], **options), Path(folder))
        with cluster(program, int(port)) as ports:
            for protocol in (2, 3):
                check_queue(*(redis.Redis(HOST, p, protocol=protocol) for p in ports[:2]))
            check_dump(ports, folder)
    print(f"redis-cli and redis-py {redis.__version__} work, in RESP2 and RESP3")


if __name__ == "__main__":
    main()
