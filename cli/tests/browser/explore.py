#!/usr/bin/env python3
"""Tests the page of `synod explore` in a real browser: python3 cli/tests/browser/explore.py.

It starts the program, chooses events by mouse and keyboard, goes back and branches, reloads, and
checks what the page shows. It needs Chromium.

    --synod PATH            the program; by default that of the last release build
    --browser PATH          the browser; by default chromium from the path
    --screenshots FOLDER    keep screenshots there
"""

import argparse
import subprocess
import sys
from pathlib import Path

from browser import ROOT, expect, parse_options, run_checks, wait_for


def start(options, *arguments):
    program = subprocess.Popen([options.synod, "explore", "--no-browser", *arguments],
                               stdout=subprocess.PIPE, text=True)
    line = program.stdout.readline()
    if "http://" not in line:
        sys.exit(f"unexpected output: {line!r}")
    return program, line.split()[1]


def count(browser, selector):
    return browser.evaluate(f"document.querySelectorAll({selector!r}).length")


LENGTH = "app.current.path.length"


def choose(browser, command):
    steps = browser.evaluate(LENGTH)
    browser.evaluate(f"""[...document.querySelectorAll('#next [data-command]')]
        .find(button => button.dataset.command.startsWith({command!r})).click()""")
    wait_for(browser, LENGTH, steps + 1)


def commands(browser):
    return browser.evaluate("[...document.querySelectorAll('#next .act')]"
                            ".map(button => button.dataset.command)")


def check_layout(browser, options, name):
    """The page fits every width, and every choice can be reached."""
    for theme in ("light", "dark"):
        for width, height in ((1400, 900), (390, 800)):
            browser.set_theme(theme == "dark")
            browser.resize(width, height)
            is_wide = "document.documentElement.scrollWidth > innerWidth"
            expect(browser.evaluate(is_wide), False, f"the page is wider than {width}")
            browser.wait_for_frame()
            browser.screenshot(options.screenshots, f"{name}-{theme}-{width}")
    browser.set_theme(False)
    browser.resize(1400, 900)


def check_by_hand(browser, options):
    program, page = start(options, "ricart-agrawala", "--nodes", "2")
    try:
        browser.open(page)
        wait_for(browser, "document.querySelectorAll('#properties li').length", 4)
        kinds = {command.split()[0] for command in commands(browser)}
        expect(kinds, {"request"}, "nodes flush by themselves")
        # The mark of the next event in the diagram can be clicked, like its text.
        point = browser.evaluate("""(row => [app.active.scroll.getBoundingClientRect().x
            + app.active.x(0), row.y + row.height / 2])
            (document.querySelector('#next .choice').getBoundingClientRect())""")
        browser.click_at(*point)
        wait_for(browser, LENGTH, 1)
        expect(browser.evaluate("app.current.commands[0]"), "request n0 enter", "the first step")
        before = commands(browser)
        # Number keys choose events.
        browser.press(str(before.index(next(c for c in before if c.startswith("deliver"))) + 1))
        wait_for(browser, LENGTH, 2)
        choose(browser, "deliver n1 n0 Reply")
        story = browser.evaluate("document.querySelector('#story').textContent")
        expect("entered" in story, True, "the story has the effects")
        changed = browser.evaluate("document.querySelector('#states .changed')?.textContent")
        expect("Inside" in changed, True, "the first field is one that changed")
        check_layout(browser, options, "explore")
        # The address has the run, so that it survives a reload.
        browser.load("Page.reload")
        wait_for(browser, "typeof app === 'object' && app.current?.path.length", 3)
        browser.press("Left")
        wait_for(browser, LENGTH, 2)
        # Another command creates a branch. The first one is marked, and can be chosen again.
        choose(browser, "crash n1")
        expect(count(browser, "#states small"), 1, "nodes that are down")
        expect(count(browser, "#properties .violated"), 0, "violated properties")
        browser.evaluate("history.back()")
        wait_for(browser, LENGTH, 2)
        expect(browser.evaluate("document.querySelector('#next .tried button').dataset.command"),
               "deliver n1 n0 Reply", "the branch that was tried")
        browser.press("Right")
        wait_for(browser, LENGTH, 3)
    finally:
        program.kill()
        program.wait()


def submit(browser, form, **fields):
    for name, value in fields.items():
        browser.evaluate(f"document.querySelector('{form} [name={name}]').value = {value!r}")
    browser.evaluate(f"document.querySelector('{form} button').click()")


def check_own_run(browser, options):
    """The user changes the setup that the flags gave, and types requests."""
    program, page = start(options, "ricart-agrawala", "--nodes", "2", "--set", "seen=3,0")
    try:
        browser.open(page)
        wait_for(browser, "document.querySelectorAll('#next .act').length", 2)
        expect(commands(browser), ["request n0 enter", "request n1 enter"], "useful requests")
        browser.click("#setup summary")
        submit(browser, "#setup", nodes="3", seen="many")
        wait_for(browser, "/^seen /.test(document.querySelector('#setup .error').innerText)", True)
        check_layout(browser, options, "setup")
        submit(browser, "#setup", seen="7, 0, 11", names="P1, P2, P3")
        wait_for(browser, "app.runs[0].lanes", ["P1", "P2", "P3"])
        submit(browser, "#own-request", node="n2", request="fly")
        error = "document.querySelector('#own-request .error').textContent"
        wait_for(browser, f"{error}.includes('fly')", True)
        expect(browser.evaluate(LENGTH), 0, "steps after a wrong request")
        check_layout(browser, options, "wrong-request")
        submit(browser, "#own-request", request="enter")
        wait_for(browser, LENGTH, 1)
        expect(browser.evaluate(error), "", "the error after a right request")
        expect("request n2 enter" in commands(browser), False, "a node that waits may enter")
        browser.load("Page.reload")
        wait_for(browser, "typeof app === 'object' && app.current?.path.length", 1)
        expect(browser.evaluate("document.querySelector('#next .act span').textContent"),
               "P3 → P1: Request #12", "the names and parameters after a reload")
        expect(browser.evaluate("app.next.events[0].sending"), 0, "the sending of that message")
        check_layout(browser, options, "own-run")
        browser.evaluate("(form => { form[0].value = 'P1 | P2 P3'; form[1].click(); })"
                         "(document.querySelector('.faults form'))")
        wait_for(browser, "app.current.commands[0]", "partition P1 | P2 P3")
    finally:
        program.kill()
        program.wait()


def check_counterexample(browser, options):
    # Without the invariants, the shortest counterexample is one that a client can see.
    mutant = ["ricart-agrawala", "--mutant", "reply-inside", "--set", "invariants=none"]
    story = Path(browser.profile.name) / "counterexample.story"
    subprocess.run([options.synod, "check", *mutant, "--story", str(story), "--json"],
                   stdout=subprocess.DEVNULL, check=False)
    program, page = start(options, *mutant, "--story", str(story))
    try:
        browser.open(page)
        wait_for(browser, "document.querySelectorAll('#properties .violated').length", 1)
        text = browser.evaluate("document.querySelector('#properties .violated').textContent")
        expect("is still in the critical section" in text, True, "the property has an explanation")
        check_layout(browser, options, "counterexample")
        browser.press("Left")
        wait_for(browser, "document.querySelectorAll('#properties .violated').length", 0)
    finally:
        program.kill()
        program.wait()


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--synod", default=str(ROOT / "target" / "release" / "synod"))
    options = parse_options(parser)
    run_checks(options, [check_by_hand, check_own_run, check_counterexample], "http://127.0.0.1:")


if __name__ == "__main__":
    main()
