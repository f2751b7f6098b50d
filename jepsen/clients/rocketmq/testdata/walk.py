"""Drives RocketMQ's Python client: walk.py tls|plain ENDPOINT KEY_ID SECRET.

The topic "orders" has two records, and the group "failing" two attempts a second apart.
"""

import os
import queue
import sys
import time
from collections.abc import Callable

from rocketmq import (
    ClientConfiguration,
    ConsumeResult,
    Credentials,
    FilterExpression,
    Message,
    MessageListener,
    Producer,
    PushConsumer,
    SendReceipt,
    SimpleConsumer,
    Transaction,
    TransactionChecker,
    TransactionResolution,
)
from rocketmq.grpc_protocol import FilterType
from rocketmq.v5.util import Misc

# The client would find its address by connecting a socket to a public DNS server.
Misc.get_local_ip = staticmethod(lambda: "127.0.0.1")

PATIENCE = 60
TLS = sys.argv[1] == "tls"
config = ClientConfiguration(sys.argv[2], Credentials(*sys.argv[3:5]), request_timeout=PATIENCE)


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


def refused(text: str, action: Callable[[], object]) -> None:
    try:
        action()
    except Exception as e:
        assert text in str(e), e
    else:
        raise AssertionError(f"not refused: {text}")


def started[Client: (Producer, PushConsumer, SimpleConsumer)](client: Client) -> Client:
    client.startup()
    return client


def send(topic: str, body: bytes, transaction: Transaction | None = None, **fields: str | int) -> SendReceipt:
    m = Message()
    m.topic, m.body = topic, body
    for name, value in fields.items():
        setattr(m, name, value)
    m.add_property("city", "Zürich")
    return producer.send(m, transaction)


def simple(group: str, topic: str, *expression: str | int) -> SimpleConsumer:
    return started(
        SimpleConsumer(config, group, {topic: FilterExpression(*expression)}, await_duration=1, tls_enable=TLS)
    )


def receive(consumer: SimpleConsumer, count: int) -> list[Message]:
    got, deadline = [], time.time() + PATIENCE
    while len(got) < count and time.time() < deadline:
        got += consumer.receive(16, 600)
    same([m.corrupted for m in got], [False] * count)
    return got


def normal_messages() -> None:
    sent = send("events", b"one", tag="a", keys="k")
    send("events", b"other", tag="c")
    large = os.urandom(4 << 20)
    send("events", large, tag="b")
    consumer = simple("billing", "events", "a || b")
    first, second = receive(consumer, 2)
    same(
        (first.body, first.tag, first.keys, first.properties, first.message_id, first.delivery_attempt),
        (b"one", "a", {"k"}, {"city": "Zürich"}, sent.message_id, 1),
    )
    assert second.body == large
    consumer.ack(second)
    refused("invisible duration", lambda: consumer.change_invisible_duration(first, 13 * 3600))
    consumer.change_invisible_duration(first, 0)
    same([(m.body, m.delivery_attempt) for m in receive(consumer, 1)], [(b"one", 2)])
    same([m.body for m in receive(simple("kafka", "orders"), 2)], [b"one", b"\xff"])
    selective = simple("sql", "events", "city = 'Zürich' AND (KEYS = 'k' OR TAGS = 'c')", FilterType.SQL)
    same([m.body for m in receive(selective, 2)], [b"one", b"other"])
    refused("invalid SQL filter", lambda: simple("sql", "events", "a >", FilterType.SQL).receive(1, 10))


class Committing(TransactionChecker):
    def check(self, message: Message) -> TransactionResolution:
        return TransactionResolution.COMMIT


def prepare(body: bytes) -> Transaction:
    transaction = producer.begin_transaction()
    send("payments", body, transaction)
    return transaction


def delayed_messages() -> None:
    due = int(time.time()) + 2
    send("timers", b"late", delivery_timestamp=due)
    (got,) = receive(simple("billing", "timers"), 1)
    assert time.time() >= due
    same(got.delivery_timestamp, due * 1000)


class Failing(MessageListener):
    seen = queue.Queue()

    def consume(self, message: Message) -> ConsumeResult:
        self.seen.put((message.body, message.delivery_attempt))
        return ConsumeResult.FAILURE if message.body == b"1" else ConsumeResult.SUCCESS


def fifo_retries_and_dead_letters() -> None:
    ids = [send("steps", b"%d" % n, message_group="g").message_id for n in range(4)]
    started(PushConsumer(config, "failing", Failing(), {"steps": FilterExpression()}, tls_enable=TLS))
    same(
        [Failing.seen.get(timeout=PATIENCE) for _ in range(5)], [(b"0", 1), (b"1", 1), (b"1", 2), (b"2", 1), (b"3", 1)]
    )
    same([(m.body, m.message_id) for m in receive(simple("repair", "%DLQ%failing"), 1)], [(b"1", ids[1])])


status = 1
try:
    producer = started(Producer(config, ["payments"], Committing(), tls_enable=TLS))
    prepare(b"rolled back").rollback()
    prepare(b"committed").commit()
    prepare(b"checked")  # its check comes while the other steps run
    normal_messages()
    delayed_messages()
    fifo_retries_and_dead_letters()
    same([m.body for m in receive(simple("billing", "payments"), 2)], [b"committed", b"checked"])
    producer.shutdown()
    status = 0
except Exception:
    sys.excepthook(*sys.exc_info())
os._exit(status)  # the consumers' threads would keep the process alive
