"""The jobs that Dramatiq and Huey both run, and the checks of their effects."""

import time

from checks import NODE, connect, expect

DELAY_SECONDS = 1

connection = connect(NODE)


def now() -> float:
    return time.time()


def fail_twice() -> int:
    attempts = int(connection.incr("attempts"))
    if attempts <= 2:
        raise RuntimeError("not yet")
    return attempts


def count_slowly() -> None:
    """Loses counts unless its caller holds a lock."""
    count = int(connection.get("count") or 0)
    time.sleep(0.01)
    connection.set("count", count + 1)


def expect_count(count: int) -> None:
    expect(int(connection.get("count")), count)


def expect_delay(sent: float, ran: float) -> None:
    """Checks that a job has waited for its delay. The libraries round times to milliseconds."""
    expect(ran - sent > DELAY_SECONDS - 0.01, True)
