"""Sends and consumes over SQS's query protocol through every node, and prints each event. Sending ends with stdin.

usage: sqs_query_flow.py direct|moved ADDRESS...

With "moved", the messages are sent to a dead-letter queue, and only move tasks take them to the consumers.
"""

import contextlib
import itertools
import json
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator

import botocore.config
import botocore.session
from botocore.client import BaseClient
from botocore.exceptions import BotoCoreError, ClientError

QUEUE, ADDRESSES = sys.argv[1], sys.argv[2:]
ENTRY = "dead" if QUEUE == "moved" else QUEUE
ARN = "arn:aws:sqs:us-east-1:000000000000:"
stopped = threading.Event()


def report(event: str, message: str) -> None:
    os.write(1, f"{event} {message}\n".encode())


def send(client: BaseClient, sender: str, numbers: Iterator[int]) -> None:
    if not stopped.is_set():
        message = f"{sender}/{next(numbers)}"
        client.send_message(QueueUrl=ENTRY, MessageBody=message)
        report("confirmed", message)


def consume(client: BaseClient) -> None:
    messages = client.receive_message(QueueUrl=QUEUE, MaxNumberOfMessages=10, WaitTimeSeconds=2).get("Messages", [])
    for m in messages:
        report("received", m["Body"])
    if not messages:
        return
    entries = [{"Id": str(i), "ReceiptHandle": m["ReceiptHandle"]} for i, m in enumerate(messages)]
    deleted = client.delete_message_batch(QueueUrl=QUEUE, Entries=entries).get("Successful", [])
    if ENTRY == QUEUE:  # an interrupted task may copy a message again
        for entry in deleted:
            report("deleted", messages[int(entry["Id"])]["Body"])


def move(client: BaseClient) -> None:
    tasks = client.list_message_move_tasks(SourceArn=ARN + ENTRY, MaxResults=10).get("Results", [])
    assert all(task["Status"] != "FAILED" for task in tasks), tasks
    # The rate keeps a task running for most of the time, so that faults strike it.
    client.start_message_move_task(SourceArn=ARN + ENTRY, DestinationArn=ARN + QUEUE, MaxNumberOfMessagesPerSecond=20)


def repeat[*Args](pause: float, step: Callable[[*Args], None], *args: *Args) -> None:
    def loop() -> None:
        while True:
            with contextlib.suppress(BotoCoreError, ClientError):  # the node is down or cut off, or a task is running
                step(*args)
            time.sleep(pause)

    threading.Thread(target=loop).start()


def fail(crash: threading.ExceptHookArgs) -> None:
    threading.__excepthook__(crash)
    os._exit(1)


threading.excepthook = fail
session = botocore.session.Session()
clients = [
    session.create_client(
        "sqs",
        "us-east-1",
        endpoint_url="http://" + address,
        aws_access_key_id="any",
        aws_secret_access_key="any",
        config=botocore.config.Config(retries={"max_attempts": 0}),
    )
    for address in ADDRESSES
]
assert clients[0].meta.service_model.protocol == "query"
clients[0].create_queue(QueueName="dead")
policy = json.dumps({"deadLetterTargetArn": ARN + "dead", "maxReceiveCount": 1000})
clients[0].create_queue(QueueName=QUEUE, Attributes={"VisibilityTimeout": "10", "RedrivePolicy": policy})
for node, client in enumerate(clients, 1):
    repeat(0.15, send, client, f"{QUEUE}-{node}", itertools.count(1))
    repeat(0.2, consume, client)
    if ENTRY != QUEUE:
        repeat(1, move, client)
sys.stdin.read()
stopped.set()
