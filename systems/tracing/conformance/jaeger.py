"""Sends the same spans to Jaeger and to two collectors, and compares what Grafana would get.

The arguments are Jaeger's ports for Zipkin and for queries, and the base port of `synod-tracing up`.
"""

import difflib
import json
import random
import sys
import time
import urllib.error
import urllib.parse
import urllib.request

ZIPKIN, QUERY, OURS = map(int, sys.argv[1:])
SERVICES = ["front", "pay/v2", "stock room", "größe"]
NAMES = ["get /a?b=c", "charge", "<b>x</b>"]
TAGS = {"region": ["eu", "us"], "url": ["http://a:1/b", "a b"], "code": ["200", "500"]}
TRACES, SEARCHES = 80, 400
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
NOW = time.time_ns() // 1000
# Jaeger adds the first two to spans of Zipkin. We add the last, as its later releases do.
IGNORED_TAGS = {"internal.span.format", "component", "otel.status_code"}


def fetch(url, body=None):
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    try:
        with OPENER.open(request, timeout=60) as response:
            return response.status, response.read()
    except urllib.error.HTTPError as error:
        return error.code, error.read()


def make_trace(draw, number):
    """Returns a tree of spans. All start within one second, and each trace has its own."""
    trace_id, spans = draw.randbytes(draw.choice([8, 16])).hex(), []
    for _ in range(draw.randint(1, 6)):
        parent = draw.choice(spans) if spans else None
        start = parent["timestamp"] + draw.randint(1, 900) if parent else NOW - 10**6 * (number + 2)
        span = {
            "traceId": trace_id, "id": draw.randbytes(8).hex(), "name": draw.choice(NAMES),
            "timestamp": start, "duration": draw.choice([1, 1_500, 250_000, 90_000_000]),
            "localEndpoint": {"serviceName": draw.choice(SERVICES)},
            "tags": {key: draw.choice(values) for key, values in TAGS.items() if draw.random() < 0.5},
            "annotations": [{"timestamp": start + 1, "value": "retry"}][:draw.randint(0, 1)],
        }
        if draw.random() < 0.2:
            span["tags"]["error"] = "true"
        # This release of Jaeger drops Zipkin's other kinds.
        if kind := draw.choice([None, "CLIENT", "SERVER"]):
            span["kind"] = kind
        if parent:
            span["parentId"] = parent["id"]
        spans.append(span)
    return spans


def ordered(items):
    return sorted(items, key=lambda item: json.dumps(item, sort_keys=True))


def normalize(item):
    """Removes what has no meaning: the orders of spans and tags, and the names of processes."""
    if not isinstance(item, dict) or "spans" not in item:
        return item
    for span in item["spans"]:
        span["process"] = item["processes"][span.pop("processID")]
        span["tags"] = ordered(tag for tag in span["tags"] if tag["key"] not in IGNORED_TAGS)
        span.pop("flags", None)
        span["warnings"] = [it for it in span["warnings"] or [] if "adjustment disabled" not in it]
    return {**item, "spans": sorted(item["spans"], key=lambda span: span["spanID"]), "processes": None}


def read(base, path):
    status, body = fetch(f"{base}/api/{path}")
    answer = json.loads(body)
    errors = [(error.get("code"), error.get("traceID")) for error in answer["errors"] or []]
    return status, ordered(map(normalize, answer["data"] or [])), answer["total"], errors


def compare(path, **parameters):
    path += "?" + urllib.parse.urlencode(parameters, doseq=True)
    theirs = read(f"http://127.0.0.1:{QUERY}", path)
    ours = read(f"http://127.0.0.1:{OURS + 10}/jaeger", path)
    if ours != theirs:
        lines = (json.dumps(it, indent=1, sort_keys=True).splitlines() for it in (theirs, ours))
        sys.exit("\n".join([path, *difflib.unified_diff(*lines, "Jaeger", "Synod", lineterm="")]))
    return ours[1]


def make_search(draw):
    """Returns the parameters of a search, as Grafana sends them."""
    tags = {**TAGS, "error": ["true"], "event": ["retry"], "span.kind": ["server", "client"]}
    key = draw.choice(list(tags))
    first = NOW - draw.randint(2, TRACES) * 10**6 - 500_000
    choices = {
        "operation": draw.choice(NAMES), "limit": draw.randint(1, 20), "lookback": "custom",
        "minDuration": draw.choice(["1us", "1.5ms", "250ms"]), "maxDuration": draw.choice(["250ms", "1m30s"]),
        "start": first, "end": first + draw.randint(0, 40) * 10**6,
        "tags": json.dumps({key: draw.choice(tags[key])}), "tag": f"url:{draw.choice(TAGS['url'])}",
    }
    return {"service": draw.choice(SERVICES), **{k: v for k, v in choices.items() if draw.random() < 0.35}}


def main():
    draw = random.Random(1)
    traces = [make_trace(draw, number) for number in range(TRACES)]
    spans = [span for trace in traces for span in trace]
    draw.shuffle(spans)
    half = len(spans) // 2
    for port, part in [(ZIPKIN, spans), (OURS, spans[:half]), (OURS + 10, spans[half:])]:
        status, body = fetch(f"http://127.0.0.1:{port}/api/v2/spans", json.dumps(part).encode())
        assert status == 202, body
    # Jaeger responds before it stores.
    everything = "traces?" + "&".join(f"traceID={trace[0]['traceId']}" for trace in traces)
    deadline = time.monotonic() + 60
    while sum(len(it["spans"]) for it in read(f"http://127.0.0.1:{QUERY}", everything)[1]) < len(spans):
        assert time.monotonic() < deadline, "Jaeger does not store all spans"
        time.sleep(0.05)

    assert compare("services") == ordered(SERVICES)
    for service in [*SERVICES, "absent"]:
        compare(f"services/{urllib.parse.quote(service, safe='')}/operations")
        for kind in ["", "server", "consumer"]:
            compare("operations", service=service, spanKind=kind)
    for trace in traces:
        assert len(compare(f"traces/{trace[0]['traceId']}")[0]["spans"]) == len(trace)
    compare("traces", traceID=[traces[0][0]["traceId"], "abc"])
    for lookback in [3_600_000, 30_500]:
        assert compare("dependencies", endTs=NOW // 1000, lookback=lookback)
    compare("dependencies", service="front")
    for path in ["traces/abc", "traces/xyz", "traces", "operations"]:
        compare(path)
    for wrong in [{"limit": "x"}, {"tags": "[]"}, {"tag": "a"}, {"start": "now"}, {"minDuration": "5"},
                  {"minDuration": "2s", "maxDuration": "1s"}]:
        compare("traces", service="front", **wrong)
    found = sum(bool(compare("traces", **make_search(draw))) for _ in range(SEARCHES))
    assert found > SEARCHES / 2, found
    print(f"{TRACES} traces and {SEARCHES} searches, of which {found} find something, are as in Jaeger")


main()
