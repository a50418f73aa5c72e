"""Dramatiq: two `dramatiq` processes at other nodes than the producer, with results and limits."""

from typing import Any

import dramatiq  # type: ignore[import-not-found]
from checks import NODE, PATIENCE_SECONDS, expect, running, url, wait_for
from dramatiq import rate_limits, results
from dramatiq.brokers.redis import RedisBroker  # type: ignore[import-not-found]
from dramatiq.rate_limits import backends as limit_backends  # type: ignore[import-not-found]
from dramatiq.results import backends as result_backends  # type: ignore[import-not-found]
from jobs import (
    DELAY_SECONDS,
    connection,
    count_slowly,
    expect_count,
    expect_delay,
    fail_twice,
    now,
)

PATIENCE = PATIENCE_SECONDS * 1000
JOBS = 20

broker = RedisBroker(url=url(NODE))
broker.add_middleware(results.Results(backend=result_backends.RedisBackend(url=url(NODE))))
dramatiq.set_broker(broker)
# It counts with WATCH and MULTI.
limits = limit_backends.RedisBackend(url=url(NODE))
mutex = rate_limits.ConcurrentRateLimiter(limits, "mutex", limit=1)


def add(one: int, other: int) -> int:
    return one + other


def fail() -> None:
    raise RuntimeError("never")


def count_alone() -> None:
    with mutex.acquire():
        count_slowly()


def actor(function: Any, retries: int) -> Any:
    backoff = {"min_backoff": 20, "max_backoff": 200}
    return dramatiq.actor(function, store_results=True, max_retries=retries, **backoff)


ADD, NOW, FAIL = actor(add, 0), actor(now, 0), actor(fail, 1)
FAIL_TWICE, COUNT_ALONE = actor(fail_twice, 2), actor(count_alone, 1000)


def main() -> None:
    worker = ["dramatiq", "with_dramatiq", "--processes=1", "--threads=2"]
    with running(1, *worker), running(2, *worker):
        sums = dramatiq.group(ADD.message(number, 1) for number in range(JOBS)).run()
        expect(list(sums.get_results(block=True, timeout=PATIENCE)), list(range(1, JOBS + 1)))
        began = now()
        delayed = NOW.send_with_options(delay=DELAY_SECONDS * 1000)
        retried = FAIL_TWICE.send()
        FAIL.send()
        chain = (ADD.message(1, 2) | ADD.message(3) | ADD.message(4)).run()
        counts = dramatiq.group(COUNT_ALONE.message() for _ in range(JOBS)).run()
        expect(chain.get_result(block=True, timeout=PATIENCE), 10)
        expect(retried.get_result(block=True, timeout=PATIENCE), 3)
        expect_delay(began, delayed.get_result(block=True, timeout=PATIENCE))
        counts.wait(timeout=PATIENCE)
        expect_count(JOBS)
        wait_for("the dead letter", lambda: connection.zcard("dramatiq:default.XQ") == 1)
        broker.join("default", timeout=PATIENCE)
    window = rate_limits.WindowRateLimiter(limits, "window", limit=3, window=60)
    admitted = []
    for _ in range(5):
        with window.acquire(raise_on_failure=False) as is_admitted:
            admitted.append(is_admitted)
    expect(admitted, [True, True, True, False, False])
    print(f"Dramatiq {dramatiq.__version__}: groups, retries, a delay, a mutex and a rate limit")


if __name__ == "__main__":
    main()
