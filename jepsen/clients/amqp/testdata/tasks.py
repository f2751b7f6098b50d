"""Celery workers and their client. The arguments are the broker's URL, and "defaults" or "quorum"."""

import datetime
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable

import celery

URL, SETTINGS = sys.argv[1:3]
PATIENCE = 90
app = celery.Celery("tasks", broker=URL, backend="rpc://")
if SETTINGS == "quorum":  # scheduled tasks then wait in the broker, in a chain of 28 exchanges and queues
    app.conf.update(
        task_default_queue_type="quorum",
        task_default_exchange_type="topic",
        broker_transport_options={"confirm_publish": True},
    )


@app.task(name="add")
def add(a: int, b: int) -> int:
    return a + b


@app.task(name="flaky", bind=True)
def flaky(self: celery.Task) -> int:
    if self.request.retries < 2:
        raise self.retry(countdown=1.5)
    return self.request.retries


@app.task(name="now")
def now() -> float:
    return time.time()


def eventually[T](probe: Callable[[], T]) -> T:
    deadline = time.time() + PATIENCE
    while not (result := probe()):
        assert time.time() < deadline, "timed out"
        time.sleep(0.1)
    return result


def capture(events: set[str]) -> None:
    with app.connection() as connection:
        app.events.Receiver(connection, handlers={"*": lambda e: events.add(e["type"])}).capture()


class Worker:
    """A worker that is killed with its pool at the end."""

    def __enter__(self) -> subprocess.Popen[bytes]:
        self.process = subprocess.Popen(
            [sys.executable, *sys.argv, "worker"], stdout=sys.stderr, start_new_session=True
        )
        return self.process

    def __exit__(self, *_: object) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


def scheduled() -> int:
    return len((app.control.inspect(["w@test"], timeout=2).scheduled() or {}).get("w@test", []))


def run_tasks() -> None:
    print("sum", add.delay(2, 3).get(PATIENCE))
    print("retries", flaky.delay().get(PATIENCE))
    due = time.time() + 2
    late = [
        now.apply_async(countdown=2),
        now.apply_async(eta=datetime.datetime.fromtimestamp(due, datetime.UTC)),
    ]
    print("late", *(result.get(PATIENCE) >= due for result in late))


def control() -> None:
    events = set()
    threading.Thread(target=capture, args=[events], daemon=True).start()
    print("ping", app.control.ping(["w@test"], timeout=PATIENCE))
    app.control.enable_events(["w@test"], reply=True, timeout=PATIENCE)
    eventually(lambda: "worker-heartbeat" in events)
    app.control.revoke("doomed", destination=["w@test"], reply=True, timeout=PATIENCE)
    print("revoked", type(add.apply_async((1, 1), task_id="doomed").get(PATIENCE, propagate=False)).__name__)
    print("events", eventually(lambda: "task-revoked" in events))


def main() -> None:
    with Worker():
        run_tasks()
        if SETTINGS == "quorum":
            return
        # These exceed the prefetch count of 4, so the worker gets later tasks only if raising it takes effect.
        distant = [add.apply_async((1, 1), countdown=3600) for _ in range(6)]
        eventually(lambda: scheduled() == len(distant))
        control()
    waiting = add.delay(3, 4)
    with Worker() as worker:  # it takes the name, and the scheduled tasks, of the one that was killed
        print("restarted", waiting.get(PATIENCE), eventually(lambda: scheduled() == len(distant)))
        app.control.shutdown(["w@test"])
        worker.wait(PATIENCE)
    print("purged", app.control.purge())


if sys.argv[3:] == ["worker"]:
    app.worker_main(["worker", "-n", "w@test", "--concurrency", "1"])
else:
    main()
