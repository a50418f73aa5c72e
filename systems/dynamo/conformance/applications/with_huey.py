"""Huey: two `huey_consumer` processes at other nodes than the producer."""

from typing import Any

import huey  # type: ignore[import-not-found]
from checks import NODE, PATIENCE_SECONDS, expect, running, url, wait_for
from jobs import (
    DELAY_SECONDS,
    connection,
    count_slowly,
    expect_count,
    expect_delay,
    fail_twice,
    now,
)

JOBS = 10

queue = huey.PriorityRedisHuey("jobs", url=url(NODE))


def record(name: str) -> int:
    return int(connection.rpush("order", name))


def count_alone() -> None:
    with queue.lock_task("lock"):
        count_slowly()
    connection.incr("finished")


def consumer(node: int) -> Any:
    return running(node, "huey_consumer", "with_huey.queue", "--quiet", "--no-periodic")


def result(handle: Any) -> Any:
    return handle.get(blocking=True, timeout=PATIENCE_SECONDS)


def main() -> None:
    # Huey finds a task by the name of its module, which is another one in the main program.
    import with_huey as tasks

    handles = [tasks.RECORD(f"priority {it}", priority=it) for it in (1, 3, 2)]
    revoked = tasks.RECORD("revoked", priority=9)
    revoked.revoke()
    with consumer(1):
        expect([result(handle) for handle in handles], [3, 1, 2])
        with consumer(2):
            began = now()
            delayed = tasks.NOW.schedule(delay=DELAY_SECONDS)
            tasks.FAIL_TWICE()
            for _ in range(JOBS):
                tasks.COUNT_ALONE()
            expect_delay(began, result(delayed))
            wait_for("the third attempt", lambda: connection.get("attempts") == b"3")
            wait_for("all counts", lambda: int(connection.get("finished") or 0) == JOBS)
    expect_count(JOBS)
    expect((connection.llen("order"), queue.pending_count(), queue.scheduled_count()), (3, 0, 0))
    print(f"Huey {huey.__version__}: priorities, retries, a delay, a revoked task and a lock")


RECORD, NOW = queue.task()(record), queue.task()(now)
FAIL_TWICE = queue.task(retries=2)(fail_twice)
COUNT_ALONE = queue.task(retries=1000, retry_delay=0.1)(count_alone)

if __name__ == "__main__":
    main()
