#!/usr/bin/env python3
"""Tests the pages of `draw` in a real browser: python3 cli/tests/browser/diagrams.py.

It builds the example pages with cargo, opens them in Chromium, presses keys and clicks, and
compares what the pages show with what it computes itself from their data. An error on a page's
console fails the test. Durations are printed, not checked. It needs Chromium (Debian: apt-get
install --no-install-recommends chromium).

    --browser PATH          the browser; by default chromium from the path
    --screenshots FOLDER    keep screenshots there
    --pages FOLDER          use pages that are already built
"""

import argparse
import base64
import json
import re
import subprocess
import tempfile
import time
from pathlib import Path

from browser import ROOT, expect, parse_options, run_checks, wait_for


class Run:
    """The data of a page's first run, and what the page must show, computed in the simplest way."""

    def __init__(self, page):
        text = re.search(r'id="runs">(.*?)</script>', page.read_text(), re.S).group(1)
        self.data = json.loads(text)
        self.columns = self.data["runs"][0]
        self.count = len(self.columns["at"])
        self.kinds = [name for name, _ in self.data["kinds"]]

    def kind(self, event):
        return self.kinds[self.columns["kind"][event]]

    def describe(self, event):
        return self.data["strings"][self.columns["text"][event]]

    def is_at_node(self, event):
        return self.columns["lane"][event] >= 0 and self.kind(event) != "lost"

    def count_related(self, event, backwards):
        """Counts the events that happened before an event, or after it."""
        before = {}
        last = {}
        for e in filter(self.is_at_node, range(self.count)):
            before[e] = []
            lane = self.columns["lane"][e]
            if lane in last:
                before[e].append(last[lane])
            last[lane] = e
            message = self.columns["message"][e]
            if self.kind(e) == "deliver" and message >= 0:
                before[e].append(self.columns["send_event"][message])
        steps = before
        if not backwards:
            steps = {e: [] for e in before}
            for e, causes in before.items():
                for cause in causes:
                    steps[cause].append(e)
        seen, todo = set(), [event]
        while todo:
            for other in steps[todo.pop()]:
                if other not in seen:
                    seen.add(other)
                    todo.append(other)
        return len(seen)

    def matches(self, text):
        """Returns the events whose text, effects or messages contain a text."""
        text = text.lower()
        is_match = [text in string.lower() for string in self.data["strings"]]
        found = {e for e in range(self.count) if is_match[self.columns["text"][e]]}
        for name in ("indications", "records", "timers"):
            flat = self.columns[name]
            found |= {flat[i] for i in range(0, len(flat), 2) if is_match[flat[i + 1]]}
        sends = zip(self.columns["send_event"], self.columns["send_text"])
        return found | {event for event, message in sends if is_match[message]}


    def states(self, event):
        """Returns the fields of each node after an event, if all events are shown."""
        states = [{} for _ in self.columns["lanes"]]
        flat = self.columns["states"]
        for at, lane, name, value in zip(*[iter(flat)] * 4):
            if at <= event:
                states[lane][self.data["strings"][name]] = self.data["strings"][value]
        return states


def selected(browser):
    return browser.evaluate("app.active.selected")


def text_of(browser, selector):
    return browser.evaluate(f"document.querySelector({selector!r}).textContent")


def check_steps(browser, run):
    """Keys step through events, which the details and the live region describe."""
    browser.press("Escape", "Home")
    expect(selected(browser), 0, "Home")
    for event in range(1, 6):
        browser.press("Down")
        expect(selected(browser), event, "a step down")
        expect(text_of(browser, "#event .event"), run.describe(event), "the details")
        announcement = text_of(browser, "#announcement")
        expect(announcement.endswith(run.describe(event)), True, "the live region")
    browser.press("Up", "k")
    expect(selected(browser), 3, "steps up")
    browser.press("End")
    expect(selected(browser), run.count - 1, "End")
    lane = run.columns["lane"][3]
    browser.press("g", "j", "j", "j", "Shift+Down")
    following = next(e for e in range(4, run.count) if run.columns["lane"][e] == lane)
    expect(selected(browser), following, "the next event of the same node")
    delivery = next(e for e in range(run.count)
                    if run.kind(e) == "deliver" and run.columns["message"][e] >= 0)
    browser.evaluate(f"app.select({delivery})")
    browser.press("Left")
    sending = run.columns["send_event"][run.columns["message"][delivery]]
    expect(selected(browser), sending, "the sending of a message")
    point = browser.evaluate("""(({ scroll, rows, rowHeight }) => {
      const { x, y } = scroll.getBoundingClientRect();
      const row = rows.textPosition(rows.of[7]) * rowHeight;
      return [x + 200, y + HEAD + row - scroll.scrollTop];
    })(app.active)""")
    browser.click_at(*point)
    expect(selected(browser), 7, "a click on a row")


def check_causality(browser, run):
    """Compares the counts of related events with a search along nodes and messages."""
    events = [e for e in range(run.count) if run.is_at_node(e)]
    for event in events[:: max(1, len(events) // 12)]:
        browser.evaluate(f"app.select({event})")
        at = run.columns["at"][event]
        shown = str(at) if run.columns["steps"] else f"{at // 10**9}.{at // 1000 % 10**6:06}s"
        expect(browser.evaluate(f"app.runs[0].time({event})"), shown, "the time")
        counts = browser.evaluate("[...document.querySelectorAll('#causal-counts td')]"
                                  ".map(cell => Number(cell.textContent.replaceAll(',', '')))")
        before, after = run.count_related(event, True), run.count_related(event, False)
        expect(counts, [before, after, len(events) - 1 - before - after], f"relations of {event}")
        dimmed = browser.evaluate("app.runs[0].kind.filter("
                                  "(_, e) => app.runs[0].position[e] > 0 && app.active.isDimmed(e))"
                                  ".length")
        expect(dimmed, counts[2], f"dimmed events when {event} is selected")


def check_search(browser, run, text):
    browser.press("Escape", "/")
    expect(browser.evaluate("document.activeElement.id"), "search", "the key for the search")
    browser.call("Input.insertText", text=text)
    matches = sorted(run.matches(text))
    expect(browser.evaluate("app.finder.matches"), matches, f"matches of {text}")
    expect(selected(browser), matches[0], "the first match")
    browser.press("Enter")
    expect(selected(browser), matches[1], "the next match")
    browser.press("Shift+Enter", "Shift+Enter")
    expect(selected(browser), matches[-1], "the last match comes before the first")
    expect(text_of(browser, "#matches"), f"{len(matches):,} / {len(matches):,}", "the match count")
    browser.click("#next-match")
    expect(selected(browser), matches[0], "the button for the next match")
    browser.click("#search")
    browser.press("Escape")
    expect(browser.evaluate("app.finder.matches.length"), 0, "Escape clears the search")


def check_filters(browser, run):
    rows = "app.active.rows.size.reduce((a, b) => a + b, 0)"
    expect(browser.evaluate(rows), run.count, "all events have rows")
    browser.press("1")
    of_first = sum(lane == 0 for lane in run.columns["lane"])
    expect(browser.evaluate(rows), run.count - of_first, "without the first node")
    lanes = browser.evaluate("app.active.lanes.length")
    expect(lanes, len(run.columns["lanes"]) - 1, "lanes without the first node")
    browser.press("1")
    deliveries = sum(run.kind(e) == "deliver" for e in range(run.count))
    toggle_deliveries = "document.querySelector('#kinds [data-mark=deliver]').parentNode.click()"
    browser.evaluate(toggle_deliveries)
    expect(browser.evaluate(rows), run.count - deliveries, "without deliveries")
    kinds = browser.evaluate("app.active.rows.first.map(e => app.runs[0].kind[e])")
    expect(run.kinds.index("deliver") in kinds, False, "rows of deliveries")
    browser.evaluate(toggle_deliveries)
    expect(browser.evaluate(rows), run.count, "all events again")


def check_arrows(browser, run):
    """Every message is drawn that is in flight in the visible rows, wherever it begins and ends."""
    ends = {}
    for event in range(run.count):
        if run.columns["message"][event] >= 0:
            ends[run.columns["message"][event]] = event
    browser.press("Escape")
    crossing = 0
    for row in range(0, run.count, 7):
        browser.evaluate(f"app.active.scroll.scrollTop = {row} * app.active.rowHeight")
        browser.wait_for_frame()
        first, last = browser.evaluate("(({ rows, visible }) =>"
                                       " [rows.first[visible.from], rows.first[visible.to - 1]])"
                                       "(app.active)")
        drawn = set(browser.evaluate("[...app.active.arrows.drawn]"))
        for message, event in enumerate(run.columns["send_event"]):
            end = ends.get(message, event)
            if event <= last and end >= first:
                expect(message in drawn, True, f"message {message} is drawn in {first}..{last}")
                crossing += event < first and end > last
        expect(len(drawn) < 240, True, "distant messages are not drawn")
    expect(crossing > 0, True, "some message crosses all visible rows")


def check_internal_events(browser, run):
    """At first, syncs and the like are hidden. Their messages begin at the event that caused them."""
    internal = [e for e in range(run.count) if run.kind(e) in ("own", "flush", "sync")]
    expect(len(internal) > 0, True, "the run has internal events")
    shown = browser.evaluate("app.active.rows.size.reduce((a, b) => a + b, 0)")
    expect(shown, run.count - len(internal), "visible events")
    for event in internal:
        lane = run.columns["lane"][event]
        cause = next(e for e in range(event, -1, -1)
                     if run.columns["lane"][e] == lane and e not in internal)
        rows = browser.evaluate(f"[{event}, {cause}].map(e => app.active.rows.nearest[e])")
        expect(rows[0], rows[1], f"the row of event {event}")
    browser.press("i")
    shown = browser.evaluate("app.active.rows.size.reduce((a, b) => a + b, 0)")
    expect(shown, run.count, "i shows all events")


# The fields in the table of states, each with its value at every node that has it.
STATES = """(() => {
  const fields = {}, names = [...document.querySelectorAll('#states thead th')]
    .map(cell => cell.firstChild.textContent);
  let last;
  for (const row of document.querySelectorAll('#states tbody tr')) {
    const [head, ...cells] = [...row.children].map(cell => cell.textContent);
    if (row.className === 'long') last[head] = cells[0];
    else {
      last = fields[head] = {};
      cells.forEach((text, i) => { if (text) last[names[i]] = text; });
    }
  }
  return fields;
})()"""


def check_states(browser, run):
    """The table has the state of every node, and marks what the selected event has changed."""
    browser.press("Escape", "Home")
    for event in range(run.count):
        browser.evaluate(f"app.select({event})")
        fields = browser.evaluate(STATES)
        expected = run.states(event)
        names = {name for state in expected for name in state if name != "me"}
        expect({name.replace("_", " ") for name in names}, set(fields), "the names of fields")
        for name, values in fields.items():
            shown = {node: state[name] for node, state in zip(run.columns["lanes"], expected)
                     if name in state}
            expect(values, shown, f"{name} after {event}")
        before = run.states(event - 1)
        changed = browser.evaluate("document.querySelectorAll('#states .changed').length")
        count = sum(after[name] != old[name] for after, old in zip(expected, before)
                    for name in after if name in old)
        expect(changed, count, f"changed fields of {event}")


def check_playing(browser, run):
    """Space plays the run; with Shift, backwards. Messages move from node to node."""
    browser.press("Home")
    browser.press(" ")
    moving = """new Promise(done => {
      const look = () => (app.network.flights.find().some(({ share }) => share > 0 && share < 1)
        ? done(true) : requestAnimationFrame(look));
      look();
    })"""
    expect(browser.evaluate(moving), True, "messages move")
    browser.evaluate("app.player.setSpeed(99)")
    over = "new Promise(done => { const look = () => (app.player.direction ? " \
           "requestAnimationFrame(look) : done(app.active.selected)); look(); })"
    expect(browser.evaluate(over), run.count - 1, "the run is played to its end")
    browser.press("Shift+ ")
    expect(browser.evaluate(over), 0, "and back to its beginning")
    browser.evaluate("(slider => { slider.value = 5; slider.dispatchEvent(new Event('input')); })"
                     "(document.getElementById('position'))")
    expect(browser.evaluate("app.active.rows.nearest[app.active.selected]"), 5, "the slider")
    browser.evaluate("app.player.setSpeed(2)")


def check_small(browser, options):
    pages, screenshots = options.pages, options.screenshots
    run = Run(pages / "small.html")
    browser.open(pages / "small.html")
    expect(selected(browser), run.count - 1, "a page opens at the violation")
    browser.screenshot(screenshots, "small")
    check_internal_events(browser, run)
    check_states(browser, run)
    check_playing(browser, run)
    browser.press("c")
    check_steps(browser, run)
    check_causality(browser, run)
    browser.screenshot(screenshots, "small-causality")
    check_search(browser, run, "Append")
    check_search(browser, run, "for=n0")
    check_filters(browser, run)
    browser.press("?")
    expect(browser.evaluate("document.getElementById('help').open"), True, "the help is shown")
    browser.screenshot(screenshots, "keys")
    browser.press("Enter")
    expect(browser.evaluate("document.getElementById('help').open"), False, "the help is closed")
    browser.set_theme(True)
    browser.screenshot(screenshots, "small-dark")
    browser.set_theme(False)
    image = "app.active.canvas.toDataURL()"
    before = browser.evaluate(image)
    browser.press("+")
    browser.wait_for_frame()
    expect(browser.evaluate(image) != before, True, "zooming changes the image")
    browser.press("-")


def check_middle(browser, options):
    pages, screenshots = options.pages, options.screenshots
    run = Run(pages / "some.html")
    browser.open(pages / "some.html")
    browser.press("i", "c")
    check_causality(browser, run)
    check_filters(browser, run)
    browser.evaluate("Rows.BLOCK = 4; app.zoom(9); app.active.arrange()")
    browser.resize(1400, 240)
    browser.wait_for_frame()
    check_arrows(browser, run)
    browser.resize(1400, 900)
    browser.evaluate("app.zoom(22 / 60)")
    browser.press("f")
    folded = browser.evaluate("app.active.rows.count")
    expect(folded < run.count, True, "routine events are folded")
    total = "app.active.rows.size.reduce((a, b) => a + b, 0)"
    expect(browser.evaluate(total), run.count, "folded events are counted")
    browser.press("1")
    of_first = sum(lane == 0 for lane in run.columns["lane"])
    expect(browser.evaluate(total), run.count - of_first, "hidden events are not counted")
    browser.press("1")
    browser.press("f", "Escape", "g", "t")
    positions = browser.evaluate("Array.from(app.active.rows.texts)")
    min_distance = min(b - a for a, b in zip(positions, positions[1:]))
    expect(min_distance >= 0.95 - 1e-9, True, "texts do not overlap with a time scale")
    browser.screenshot(screenshots, "scale")
    browser.press("t")


def check_pair(browser, options):
    pages, screenshots = options.pages, options.screenshots
    browser.open(pages / "pair.html")
    browser.press("i")
    first = Run(pages / "pair.html").data["differences"][1][0]
    both_selected = "app.panes.map(pane => pane.selected)"
    expect(browser.evaluate(both_selected), [first, first], "the first difference")
    is_visible = browser.evaluate("""app.panes.every(({ rows, visible }) =>
      rows.of[app.difference] >= visible.from && rows.of[app.difference] < visible.to)""")
    expect(is_visible, True, "the difference is visible")
    browser.press("Down")
    expect(browser.evaluate(both_selected), [first + 1, first], "only one pane steps")
    browser.press("d")
    browser.screenshot(screenshots, "pair")
    browser.press("Home", "Down")
    browser.wait_for_frame()
    tops = browser.evaluate("app.panes.map(pane => pane.visible.from)")
    expect(tops[0], tops[1], "both panes show the same events before the difference")
    expect(browser.evaluate("location.hash"), "#event-2", "the address names the event")
    browser.evaluate("location.hash = '#right-12'")
    wait_for(browser, "[app.active.number, app.active.selected]", [1, 11])


TIMED = """(async () => {
  const frame = () => new Promise(done => requestAnimationFrame(() => setTimeout(done)));
  const times = [];
  for (let i = 0; i < 40; i++) {
    const begin = performance.now();
    ACT;
    await frame();
    times.push(performance.now() - begin);
  }
  times.sort((a, b) => a - b);
  return [times[20], times[39]];
})()"""


def check_long(browser, options):
    pages, screenshots = options.pages, options.screenshots
    page = pages / "long.html"
    run = Run(page)
    begin = time.monotonic()
    browser.open(page)
    browser.wait_for_frame()
    took = time.monotonic() - begin
    size = page.stat().st_size / 1e6
    print(f"  {run.count:,} events, {size:.1f} MB: opened in {took:.2f} s")
    expect(run.count, 100_000, "events of the long run")
    browser.screenshot(screenshots, "long")
    browser.evaluate("app.select(50000)")
    for name, act in [
        ("step to the next event", "app.step(1)"),
        ("scroll by a screen", "app.active.scroll.scrollTop += 800"),
        ("jump across the run",
         "app.active.scroll.scrollTop = (i * 7919 % 40) / 40 * app.active.height"),
        ("zoom out and in", "app.zoom(i % 2 ? 1.25 : 0.8)"),
    ]:
        median, worst = browser.evaluate(TIMED.replace("ACT", act))
        print(f"  {name}: {median:.0f} ms median, {worst:.0f} ms max")
    for name, act in [
        ("search for one entry",
         "(document.getElementById('search').value = '[3155]', app.finder.search())"),
        ("search for all heartbeats",
         "(document.getElementById('search').value = 'heartbeat', app.finder.search())"),
        ("clear the search", "(document.getElementById('search').value = '', app.finder.search())"),
        ("unfold all", "app.toggle('fold')"),
        ("time scale", "app.toggle('scale')"),
        ("hide a node", "document.querySelector('#nodes button').click()"),
    ]:
        took = browser.evaluate("""(async () => {
          const begin = performance.now();
          ACT;
          await new Promise(done => requestAnimationFrame(() => setTimeout(done)));
          return performance.now() - begin;
        })()""".replace("ACT", act))
        print(f"  {name}: {took:.0f} ms")
    browser.evaluate("document.querySelector('#nodes button').click()")
    for by, name in ((0.4, "long-far"), (0.01, "long-farthest")):
        browser.evaluate(f"app.scale && app.toggle('scale'); app.zoom({by})")
        browser.screenshot(screenshots, name)
    browser.evaluate("app.zoom(5)")
    check_search(browser, run, "[3155]")


def check_odd(browser, options):
    """Empty runs cause no errors, and hostile text stays text."""
    pages, screenshots = options.pages, options.screenshots
    browser.open(pages / "none.html")
    browser.press("Down", "n", "v", "End", "+", "f", "t", "?")
    expect(text_of(browser, "#subject"), "No run", "the title without a run")
    browser.open(pages / "empty.html")
    browser.press("Down", "Shift+Up", "n", "v", "d", "End", "Home", "+", "f", "t", "c", "1", "Left")
    browser.press("/")
    browser.call("Input.insertText", text="nothing")
    browser.press("Enter", "Escape", "Escape")
    expect(selected(browser), -1, "the selection of an empty run")
    browser.wait_for_frame()
    run = Run(pages / "hostile.html")
    browser.open(pages / "hostile.html")
    expect(browser.evaluate("document.scripts.length"), 2, "scripts of the page")
    expect(text_of(browser, "#subject"), run.columns["subject"], "the title")
    browser.press("i")
    for event in range(run.count):
        browser.evaluate(f"app.select({event})")
        expect(text_of(browser, "#event .event"), run.describe(event), "the details")
    browser.screenshot(screenshots, "hostile")


def check_history(browser, options):
    """A long history opens at its conflict, and every operation can be reached."""
    pages, screenshots = options.pages, options.screenshots
    browser.open(pages / "history.html")
    is_visible = """view.all.conflicts.every(i => view.x(view.all.from[i]) >= view.names - 12
      && view.x(view.all.from[i]) < view.width && view.y(view.all.rowOf[view.all.process[i]]) >= 0)"""
    expect(browser.evaluate(is_visible), True, "all operations in conflict are visible")
    for theme in ("light", "dark"):
        for width in (1400, 390):
            browser.set_theme(theme == "dark")
            browser.resize(width, 800)
            browser.evaluate("view.showConflict()")
            browser.screenshot(screenshots, f"history-{theme}-{width}")
    browser.set_theme(False)
    browser.resize(1400, 900)
    last = browser.evaluate("view.all.conflicts.at(-1)")
    expect(browser.evaluate("view.selected"), last, "the last operation in conflict is selected")
    browser.press("n")
    expect(browser.evaluate("view.selected"), browser.evaluate("view.all.conflicts[0]"), "the next")
    browser.press("Right")
    order = browser.evaluate("view.all.from[view.selected] >= view.all.from[view.all.conflicts[0]]")
    expect(order, True, "the arrow keys go on in time")
    browser.press("0")
    browser.wait_for_frame()
    fits = "view.all.length * view.zoom <= view.width"
    expect(browser.evaluate(fits), True, "0 shows the whole history")
    browser.screenshot(screenshots, "history-all")
    point = browser.evaluate("""(({ x, y }) => { view.showConflict(); const i = view.all.conflicts[0];
      return [x + view.x(view.all.from[i]) + 4, y + view.y(view.all.rowOf[view.all.process[i]]) + 15];
    })(view.scroll.getBoundingClientRect())""")
    browser.wait_for_frame()
    browser.click_at(*point)
    expect(browser.evaluate("view.selected === view.all.conflicts[0]"), True, "a click selects")


def check_rest(browser, options):
    pages, screenshots = options.pages, options.screenshots
    for name in ("small.svg", "small-right.svg", "small-dark.svg", "scale.svg", "gallery.html",
                 "grid.html"):
        for dark in (False, True):
            browser.set_theme(dark)
            browser.open(pages / name)
            theme = "dark" if dark else "light"
            browser.screenshot(screenshots, f"{name.split('.')[0]}-in-{theme}")
    browser.set_theme(False)
    browser.resize(420, 800)
    browser.open(pages / "small.html")
    width = browser.evaluate("document.documentElement.scrollWidth")
    expect(width <= 420, True, "a narrow page does not scroll sideways")
    browser.screenshot(screenshots, "narrow")
    browser.resize(1400, 900)
    browser.open(pages / "small.html")
    browser.call("Emulation.setEmulatedMedia", media="print")
    browser.evaluate("app.print(true)")
    browser.screenshot(screenshots, "printed")
    browser.evaluate("app.print(false)")
    browser.call("Emulation.setEmulatedMedia", media="")
    printed = browser.call("Page.printToPDF", printBackground=True)["data"]
    expect(len(base64.b64decode(printed)) > 10_000, True, "the page prints")


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--pages", type=Path)
    options = parse_options(parser)
    with tempfile.TemporaryDirectory() as folder:
        if not options.pages:
            options.pages = Path(folder)
            example = ["cargo", "run", "-q", "-p", "draw", "--example", "pictures", "--", folder]
            subprocess.run(example, cwd=ROOT, check=True)
        run_checks(options, [check_small, check_middle, check_pair, check_long, check_odd, check_history,
                             check_rest])


if __name__ == "__main__":
    main()
