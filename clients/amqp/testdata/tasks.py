"""A Celery worker with its default settings, and a client that uses retries, schedules and remote control."""
import datetime
import subprocess
import sys
import threading
import time

import celery

app = celery.Celery("tasks", broker=f"amqp://guest:guest@{sys.argv[1]}//", backend="rpc://")
PATIENCE = 90


@app.task(name="add")
def add(a, b):
    return a + b


@app.task(name="flaky", bind=True)
def flaky(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.2)
    return self.request.retries


@app.task(name="now")
def now():
    return time.time()


def eventually(probe):
    deadline = time.time() + PATIENCE
    while not (result := probe()):
        assert time.time() < deadline, "timed out"
        time.sleep(0.1)
    return result


def capture(events):
    with app.connection() as connection:
        app.events.Receiver(connection, handlers={"*": lambda e: events.add(e["type"])}).capture()


def main():
    events = set()
    threading.Thread(target=capture, args=[events], daemon=True).start()
    print("sum", add.delay(2, 3).get(PATIENCE))
    print("retries", flaky.delay().get(PATIENCE))

    # These exceed the prefetch count of 1, so the worker gets later tasks only if raising it takes effect.
    distant = [add.apply_async((1, 1), countdown=3600) for _ in range(3)]
    inspect = app.control.inspect(["w@test"], timeout=5)
    eventually(lambda: len((inspect.scheduled() or {}).get("w@test", [])) == len(distant))
    print("scheduled", len(distant))
    due = time.time() + 1
    late = [now.apply_async(countdown=1), now.apply_async(eta=datetime.datetime.fromtimestamp(due, datetime.timezone.utc))]
    print("late", *(result.get(PATIENCE) >= due for result in late))

    print("ping", app.control.ping(["w@test"], timeout=PATIENCE))
    app.control.revoke("doomed", destination=["w@test"], reply=True, timeout=PATIENCE)
    print("revoked", type(add.apply_async((1, 1), task_id="doomed").get(PATIENCE, propagate=False)).__name__)
    print("events", eventually(lambda: {"task-succeeded", "task-revoked", "worker-heartbeat"} <= events))


if sys.argv[2:] == ["worker"]:
    app.worker_main("worker -n w@test --concurrency 1 --prefetch-multiplier 1 --task-events --loglevel warning".split())
else:
    worker = subprocess.Popen([sys.executable, __file__, sys.argv[1], "worker"], stdout=sys.stderr)
    try:
        main()
    finally:
        worker.terminate()
        worker.wait()
