"""Uses the page of a collector in Chromium. The argument is the collector's port."""

import argparse
import functools
import importlib
import json
import sys
import time
import urllib.request
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "cli/tests/browser"))
driver = importlib.import_module("browser")
expect, wait_for = driver.expect, driver.wait_for

MARKUP = "<img src=x onerror=alert(1)>"
# The service, the name, the number of the parent, and the start and the end in milliseconds.
ORDER = [
    ("frontend", "POST /checkout", 0, 0, 120), ("checkout", "PlaceOrder", 1, 4, 106),
    ("checkout", "validate cart", 2, 5, 12), ("stock", "Reserve", 2, 14, 52),
    ("database", "UPDATE stock", 4, 19, 48), ("payment", "Charge", 2, 15, 88),
    ("payment", "check fraud", 6, 18, 47), ("database", "INSERT payment", 6, 52, 84),
    ("stock", "Ship", 2, 91, 103), ("mail", "send receipt", 2, 100, 150),
    ("frontend", "render page", 1, 108, 118),
]
ROWS = "document.querySelectorAll('#rows .row').length"
RESULTS = "document.querySelectorAll('#traces tr').length"


def export(options, trace, rows, zero=None):
    def attributes(values):
        return [{"key": key, "value": value} for key, value in values.items()]

    zero, resources = zero or time.time_ns(), []
    for number, (service, name, parent, start, end) in enumerate(rows, 1):
        span = {
            "traceId": f"{trace:032x}", "spanId": f"{number:016x}", "name": name, "kind": 2 if parent < 2 else 1,
            "parentSpanId": f"{parent:016x}", "status": {"code": 2 if name == "check fraud" else 0},
            "startTimeUnixNano": zero + start * 10**6, "endTimeUnixNano": zero + end * 10**6,
            "attributes": attributes({"order.id": {"intValue": 2**60 + trace}}),
        }
        if name == "send receipt":
            span.update(kind=3, attributes=attributes({"peer.service": {"stringValue": "smtp"}}))
        if name == "check fraud" and trace % 3:
            del span["status"]
        resource = {"attributes": attributes({"service.name": {"stringValue": service}})}
        resources.append({"resource": resource, "scopeSpans": [{"spans": [span]}]})
    body, headers = json.dumps({"resourceSpans": resources}), {"Content-Type": "application/json"}
    request = urllib.request.Request(f"{options.url}v1/traces", body.encode(), headers)
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60).close()


def a_search_leads_to_a_waterfall(browser, options):
    for trace in range(1, 61):
        export(options, trace, [(*row[:3], row[3] * (trace % 7 + 1) // 4, row[4] * (trace % 7 + 1) // 4)
                                for row in ORDER])
    browser.open(options.url)
    wait_for(browser, RESULTS, 50)
    browser.screenshot(options.screenshots, "search")
    browser.evaluate("element('more').click()")
    wait_for(browser, RESULTS, 60)
    expect(browser.evaluate("document.querySelectorAll('#plot circle').length"), 60, "the dots")
    for longest_first in ["210 ms", "30.0 ms"]:
        browser.click("th [value=duration]")
        wait_for(browser, "element('traces').rows[0].cells[2].textContent", longest_first)
    browser.click("th [value=start]")
    browser.click("[name=attributes]")
    browser.press(*f"order.id={2**60 + 3}", "Enter")
    wait_for(browser, RESULTS, 1)
    browser.click("#traces a")
    wait_for(browser, ROWS, len(ORDER))
    labels = "document.querySelectorAll('#rows small:not([hidden])').length"
    expect(browser.evaluate(labels), len(ORDER), "the durations beside or within the bars")
    browser.click("#rows .row:nth-child(6) .track")
    wait_for(browser, "element('details').querySelector('h3').textContent", "Charge")
    expect(str(2**60 + 3) in browser.evaluate("element('details').textContent"), True, "the ID")
    browser.press("Left")
    wait_for(browser, ROWS, len(ORDER) - 2)
    browser.press("Right", "Enter")
    wait_for(browser, "element('axis').firstChild.textContent", "15.0 ms")
    browser.click("#only-critical")
    wait_for(browser, ROWS, len(ORDER) - 3)
    browser.click("#only-critical")


def a_search_within_a_trace_opens_folded_spans(browser, options):
    chosen = "element('details').querySelector('h3').textContent"
    browser.click("#rows .row:nth-child(2) .fold")
    wait_for(browser, ROWS, 3)
    browser.evaluate("element('unzoom').click()")
    browser.click("#find")
    browser.press(*"DATABASE")
    wait_for(browser, chosen, "UPDATE stock")
    browser.press("Enter")
    wait_for(browser, chosen, "INSERT payment")
    expect(browser.evaluate("element('matches').value"), "match 2 of 2", "the count")
    expect(browser.evaluate("document.querySelectorAll('.found').length"), 2, "the marks")
    browser.screenshot(options.screenshots, "waterfall")


def dates_and_operations_narrow_a_search(browser, options):
    browser.call("Emulation.setTimezoneOverride", timezoneId="Asia/Tokyo")
    export(options, 99, [("payment", "Refund", 0, 0, 9)], zero=1_740_837_600 * 10**9)
    browser.evaluate("location.hash = 'service=payment'")
    offered = "[...element('operations').options].map(it => it.value)"
    wait_for(browser, offered, ["Charge", "Refund", "check fraud"])
    browser.evaluate("element('conditions').elements.from.value = '2025-03-01T22:59';"
                     "element('conditions').elements.until.value = '2025-03-01T23:01';"
                     "element('conditions').requestSubmit()")
    wait_for(browser, RESULTS, 1)
    expect("from=2025-03-01T13%3A59" in browser.evaluate("location.hash"), True, "UTC in the link")
    wait_for(browser, "element('conditions').elements.from.value", "2025-03-01T22:59")
    browser.click("#plot circle")
    wait_for(browser, "element('title').textContent", "payment: Refund")


def the_map_leads_to_a_search(browser, options):
    browser.click("#to-map")
    wait_for(browser, "document.querySelectorAll('#graph rect').length", 7)
    expect(browser.evaluate("element('calls').children.length"), 7, "the calls")
    browser.screenshot(options.screenshots, "map")
    browser.click("#graph a[href*=payment] rect")
    wait_for(browser, "element('conditions').elements.service.value", "payment")


def names_stay_text_and_flaws_are_shown(browser, options):
    export(options, 100, [(MARKUP, MARKUP, 2, 0, 9), ("payment", "loop", 1, 1, 8), ("a", "b", 7, 1, 2)])
    browser.set_theme(dark=True)
    for view, place in [("trace=64", "details"), ("map", "graph"), ("", "traces")]:
        browser.evaluate(f"location.hash = '{view}'")
        wait_for(browser, f"element('{place}').textContent.includes({json.dumps(MARKUP)})", True)
        expect(browser.evaluate("document.images.length"), 0, "the images")
        expect(browser.evaluate("element('messages').children.length"), 2 * (place == "details"), view)
        browser.screenshot(options.screenshots, f"dark-{place}")


def a_large_trace_has_only_visible_rows(browser, options):
    export(options, 101, [("a", f"step {n}", n // 2, n, 9_000 - n) for n in range(1, 3_001)])
    browser.evaluate(f"location.hash = 'trace=65&span={2_047:016x}'")
    wait_for(browser, "document.querySelector('.chosen')?.textContent.includes('step 2047')", True)
    expect(browser.evaluate(ROWS) < 100, True, "few rows")


def without_icons(check):
    """Ignores the icon that Chromium itself loads for the field of a date."""
    @functools.wraps(check)
    def run(browser, options):
        check(browser, options)
        browser.errors[:] = [it for it in browser.errors if "fetches data:image/svg" not in str(it)]
    return run


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("port", type=int)
arguments = driver.parse_options(parser)
arguments.url = f"http://127.0.0.1:{arguments.port}/"
CHECKS = [a_search_leads_to_a_waterfall, a_search_within_a_trace_opens_folded_spans,
          dates_and_operations_narrow_a_search, the_map_leads_to_a_search,
          names_stay_text_and_flaws_are_shown, a_large_trace_has_only_visible_rows]
driver.run_checks(arguments, map(without_icons, CHECKS), arguments.url)
