"""The library py-consul against two agents, whose ports are the arguments."""

import sys
import time

import consul

first, second = (consul.Consul(host="127.0.0.1", port=int(port)) for port in sys.argv[1:])


def await_healthy(expected, **selection):
    """Follows the second agent with blocking queries until it has exactly these instances."""
    index, deadline = None, time.monotonic() + 60
    while True:
        index, found = second.health.service(
            "api", index=index, wait="5s", passing=True, **selection
        )
        if [entry["Service"]["ID"] for entry in found] == expected:
            return found
        assert time.monotonic() < deadline, found


service = first.agent.service
assert service.register("api", "a", port=1, tags=["v1"], check=consul.Check.ttl("1h"))
probe = consul.Check.http(f"http://127.0.0.1:{sys.argv[1]}/v1/status/leader", "100ms", "5s")
assert service.register("api", "b", address="10.0.0.2", port=2, meta={"k": "v"}, check=probe)
[entry] = await_healthy(["b"])
assert (entry["Service"]["Address"], entry["Service"]["Meta"]) == ("10.0.0.2", {"k": "v"}), entry
assert [check["CheckID"] for check in entry["Checks"]] == ["serfHealth", "service:b"], entry

assert first.agent.check.ttl_pass("service:a", "warm")
await_healthy(["a", "b"])
await_healthy(["a"], tag="v1")
assert first.agent.checks()["service:a"]["Output"] == "warm"
assert second.catalog.services()[1]["api"] == ["v1"]
assert [it["ServicePort"] for it in second.catalog.service("api")[1]] == [1, 2]
assert [node["Node"] for node in second.catalog.nodes()[1]] == ["n0", "n1", "n2"]

assert service.maintenance("b", "true", "upgrade")
await_healthy(["a"])
assert service.deregister("a")
assert service.maintenance("b", "false")
await_healthy(["b"])

sessions = [it.session.create(ttl=600, lock_delay=0, checks=[]) for it in (first, second)]
assert first.kv.put("leader", "first", acquire=sessions[0])
assert not second.kv.put("leader", "second", acquire=sessions[1])
index, entry = second.kv.get("leader")
assert (entry["Value"], entry["Session"]) == (b"first", sessions[0]), entry
assert first.session.renew(sessions[0])["TTL"] == "600s"
assert first.session.destroy(sessions[0])
assert "Session" not in second.kv.get("leader", index=index)[1]
assert second.kv.put("leader", "second", acquire=sessions[1])

assert first.catalog.register("far", "192.0.2.1", service={"Service": "api", "ID": "c", "Port": 3})
await_healthy(["c", "b"])
print("py-consul registers, reports, follows, deregisters and locks")
