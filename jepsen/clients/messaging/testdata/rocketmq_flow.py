"""Runs a producer, a simple consumer and a push consumer of one group on each endpoint: rocketmq_flow.py ENDPOINT...

It prints "confirmed" or "received" with each message, and sends until its standard input ends.
"""

import itertools
import os
import sys
import threading
import time

from rocketmq import (
    ClientConfiguration,
    ConsumeResult,
    Credentials,
    FilterExpression,
    Message,
    MessageListener,
    Producer,
    PushConsumer,
    SimpleConsumer,
)
from rocketmq.v5.util import Misc

# The client would find its address by connecting a socket to a public DNS server.
Misc.get_local_ip = staticmethod(lambda: "127.0.0.1")

TOPIC, stopped = "steps", threading.Event()


def report(event: bytes, body: bytes) -> None:
    os.write(1, b"%s %s\n" % (event, body))


def produce(producer: Producer, name: str) -> None:
    for n in itertools.count(1):
        m = Message()
        m.topic, m.message_group, m.body = TOPIC, name, f"{name}/{n}".encode()
        while not stopped.wait(0.1):  # until it is confirmed, so that the order of first deliveries is known
            try:
                producer.send(m)
                report(b"confirmed", m.body)
                break
            except Exception:
                pass
        else:
            return


def consume(consumer: SimpleConsumer) -> None:
    while True:
        try:
            messages = consumer.receive(16, 10)
            for m in messages:
                report(b"received", m.body)
            for m in messages:
                consumer.ack(m)
        except Exception:
            time.sleep(0.1)


class Listener(MessageListener):
    def consume(self, message: Message) -> ConsumeResult:
        report(b"received", message.body)
        return ConsumeResult.SUCCESS


for i, endpoint in enumerate(sys.argv[1:]):
    config = ClientConfiguration(endpoint, Credentials(), request_timeout=10)
    subscription = {TOPIC: FilterExpression()}
    producer, simple = Producer(config, [TOPIC]), SimpleConsumer(config, "workers", subscription, await_duration=2)
    for client in producer, simple, PushConsumer(config, "workers", Listener(), subscription):
        client.startup()
    threading.Thread(target=produce, args=(producer, f"producer-{i}")).start()
    threading.Thread(target=consume, args=(simple,)).start()
sys.stdin.read()
stopped.set()
threading.Event().wait()  # the clients' thread pools would end with the main thread
