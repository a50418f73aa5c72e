"""Sends spans with OpenTelemetry's SDK, and compares what two collectors return.

The argument is the base port of `synod-tracing up`.
"""

import base64
import json
import os
import random
import sys
import urllib.parse
import urllib.request

import grpc
from google.protobuf import json_format
from opentelemetry import propagate, trace
from opentelemetry.exporter.otlp.proto.grpc import trace_exporter as over_grpc
from opentelemetry.exporter.otlp.proto.http import Compression
from opentelemetry.exporter.otlp.proto.http import trace_exporter as over_http
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2 as messages
from opentelemetry.proto.collector.trace.v1 import trace_service_pb2_grpc as services
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor

PORT = int(sys.argv[1])
ATTRIBUTES = {"text": "größe <b>", "count": -(2**63), "share": 0.1, "flag": True, "list": [1, 2]}
IDS = ("traceId", "spanId", "parentSpanId")

# The environment must not send anything elsewhere.
for variable in list(os.environ):
    if variable.startswith("OTEL_") or variable.lower().endswith("_proxy"):
        del os.environ[variable]


def fetch(path, body=None, kind=None):
    headers = {"Content-Type": kind} if kind else {}
    request = urllib.request.Request(f"http://127.0.0.1:{PORT + 1}{path}", body, headers)
    with urllib.request.urlopen(request, timeout=60) as response:
        return response.read()


def exporters():
    """Yields an exporter for each protocol and compression. They take turns at the collectors."""
    for turn, name in enumerate(["NoCompression", "Gzip", "Deflate"]):
        port = PORT + 10 * (turn % 2)
        yield over_grpc.OTLPSpanExporter(
            f"127.0.0.1:{port}", insecure=True, timeout=60, compression=grpc.Compression[name])
        yield over_http.OTLPSpanExporter(
            f"http://127.0.0.1:{port + 1}/v1/traces", timeout=60, compression=Compression[name])


def call(providers, headers):
    """Handles a request in the first service, which calls the next one."""
    tracer, context = providers[0].get_tracer("shop", "1.0"), propagate.extract(headers)
    with tracer.start_as_current_span("handle", context, trace.SpanKind.SERVER, ATTRIBUTES) as span:
        if len(providers) > 1:
            propagate.inject(headers)
            call(providers[1:], headers)
        else:
            span.record_exception(ValueError("no stock"))
            span.set_status(trace.StatusCode.ERROR, "no stock")
            span.add_link(span.get_span_context(), {"why": "retry"})
        return span.get_span_context().trace_id


def one_trace_through_all_exporters():
    providers = []
    for number, exporter in enumerate(exporters()):
        resource = Resource.create({"service.name": f"s{number}", "host.name": "one"})
        providers.append(TracerProvider(resource=resource))
        providers[-1].add_span_processor(BatchSpanProcessor(exporter))
    trace_id = f"{call(providers, {}):032x}"
    for provider in providers:
        provider.force_flush(60_000)
        provider.shutdown()
    found = json.loads(fetch(f"/api/traces/{trace_id}"))
    spans = found["spans"]
    assert [(it["service"], it["depth"]) for it in spans] == [(f"s{n}", n) for n in range(6)], found
    assert all(it["attributes"] == ATTRIBUTES and it["kind"] == "server" for it in spans), found
    assert sum(it["critical_ns"] for it in spans) == spans[0]["duration_ns"], found
    assert spans[-1]["links"][0]["trace_id"] == trace_id and not found["warnings"], found
    conditions = {"service": "s5", "errors": "true", "attribute": "exception.type=ValueError"}
    results = json.loads(fetch(f"/api/search?{urllib.parse.urlencode(conditions)}"))["traces"]
    assert [it["trace_id"] for it in results] == [trace_id], results
    calls = json.loads(fetch("/api/map"))["calls"]
    assert [(it["from"], it["to"]) for it in calls] == [(f"s{n}", f"s{n + 1}") for n in range(5)]


def fill(message, draw, trace_id, depth=0):
    """Sets random fields, which it finds in the descriptors of OpenTelemetry's own protobuf."""
    for field in message.DESCRIPTOR.fields:
        is_needed = field.name in ("trace_id", "span_id") or field.name.endswith("spans")
        # Only profiles use indexes of strings. Entities are not kept when they come in JSON.
        is_skipped = field.name.endswith("strindex") or field.name == "entity_refs"
        if is_skipped or not is_needed and draw.random() < 0.4:
            continue
        if field.message_type and field.is_repeated:
            for _ in range(draw.randint(is_needed, 2) if depth < 9 else 0):
                fill(getattr(message, field.name).add(), draw, trace_id, depth + 1)
        elif field.message_type:
            fill(getattr(message, field.name), draw, trace_id, depth + 1)
        elif field.name.endswith("_id"):
            setattr(message, field.name, trace_id if field.name == "trace_id" else draw.randbytes(8))
        else:
            setattr(message, field.name, {
                field.CPPTYPE_BOOL: draw.random() < 0.5,
                field.CPPTYPE_DOUBLE: draw.choice([draw.getrandbits(20) / 64, float("-inf")]),
                field.CPPTYPE_ENUM: draw.randint(0, 2),
                field.CPPTYPE_INT64: draw.getrandbits(64) - 2**63,
                field.CPPTYPE_UINT32: draw.getrandbits(32),
                field.CPPTYPE_UINT64: draw.getrandbits(64),
                field.CPPTYPE_STRING: draw.randbytes(5) if field.type == field.TYPE_BYTES
                else "".join(draw.choices('a"\\\n\0é😀', k=draw.choice([0, 3, 90]))),
            }[field.cpp_type])


def to_json(request, as_numbers):
    """Returns protobuf's JSON with IDs in hexadecimal, as OTLP has them."""
    def change_ids(fields):
        return {k: base64.b64decode(v).hex() if k in IDS else v for k, v in fields.items()}

    text = json_format.MessageToJson(request, use_integers_for_enums=as_numbers)
    return json.dumps(json.loads(text, object_hook=change_ids)).encode()


def flatten(request):
    return [(outer.resource, outer.schema_url, inner.scope, inner.schema_url, span)
            for outer in request.resource_spans for inner in outer.scope_spans
            for span in inner.spans]


def random_exports_return_unchanged():
    stub = services.TraceServiceStub(grpc.insecure_channel(f"127.0.0.1:{PORT + 10}"))
    for seed in range(120):
        draw, request = random.Random(seed), messages.ExportTraceServiceRequest()
        trace_id = draw.randbytes(16)
        fill(request, draw, trace_id)
        if seed % 4 == 0:
            stub.Export(request, timeout=60)
        elif seed % 4 == 1:
            fetch("/v1/traces", request.SerializeToString(), "application/x-protobuf")
        else:
            fetch("/v1/traces", to_json(request, seed % 4 == 2), "application/json")
        stored = request.FromString(fetch(f"/api/traces/{trace_id.hex()}?format=otlp"))
        assert flatten(stored) == flatten(request), f"seed {seed}:\n{request}\nbecame\n{stored}"
        assert len(json.loads(fetch(f"/api/traces/{trace_id.hex()}"))["spans"]) == len(flatten(request))
    request.resource_spans[0].scope_spans[0].spans[0].trace_id = b"short"
    assert stub.Export(request, timeout=60).partial_success.rejected_spans == 1


for check in (one_trace_through_all_exporters, random_exports_return_unchanged):
    print(check.__name__.replace("_", " "))
    check()
