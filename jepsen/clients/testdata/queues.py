"""Drives boto3 or Alibaba's SDK: queues.py sqs|mns ENDPOINT KEY_ID SECRET.

The Kafka topic "orders" holds the values "one" and 0xFF.
"""

import base64
import json
import sys
from collections.abc import Callable
from typing import Any

from botocore.exceptions import ClientError
from mns.account import Account
from mns.message_property import MessagePropertyValue, MessageSystemPropertyValue
from mns.mns_exception import MNSServerException
from mns.queue import Message, QueueMeta
from mns.subscription import SubscriptionMeta
from mns.topic import TopicMessage, TopicMeta

TEXT = 'a <b> & "c"\n\té 😀'


def same(got: object, want: object) -> None:
    assert got == want, f"got {got!r}, want {want!r}"


def refused[**P](
    code: str, call: Callable[P, object], *args: P.args, **parameters: P.kwargs
) -> ClientError | MNSServerException:
    try:
        call(*args, **parameters)
    except ClientError as e:
        same(e.response["Error"]["Code"], code)
        return e
    except MNSServerException as e:
        same(e.type, code)
        return e
    raise AssertionError(f"expected {code}")


def sqs(endpoint: str, key: str, secret: str) -> None:
    import boto3  # slow, so only when it is needed

    c = boto3.client(
        "sqs", endpoint_url=endpoint, region_name="eu-west-1", aws_access_key_id=key, aws_secret_access_key=secret
    )

    def receive(url: str, **parameters: int | list[str]) -> list[dict[str, Any]]:
        return c.receive_message(QueueUrl=url, MaxNumberOfMessages=10, **parameters).get("Messages", [])

    def attributes(url: str) -> dict[str, str]:
        return c.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]

    dead = c.create_queue(QueueName="dead")["QueueUrl"]
    policy = {"deadLetterTargetArn": attributes(dead)["QueueArn"], "maxReceiveCount": 1}
    url = c.create_queue(QueueName="jobs", Attributes={"RedrivePolicy": json.dumps(policy)}, tags={"a": "b"})[
        "QueueUrl"
    ]
    same(json.loads(attributes(url)["RedrivePolicy"]), policy)
    same(c.list_queue_tags(QueueUrl=url)["Tags"], {"a": "b"})
    same(c.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"], [url])
    same([page["QueueUrls"] for page in c.get_paginator("list_queues").paginate(MaxResults=1)], [[dead], [url]])

    extras = {"n": {"DataType": "Number.int", "StringValue": "7"}, "b": {"DataType": "Binary", "BinaryValue": b"\0"}}
    sent = c.send_message(QueueUrl=url, MessageBody=TEXT + "\r", MessageAttributes=extras)
    [m] = receive(url, WaitTimeSeconds=20, MessageAttributeNames=["All"])
    same((m["MessageId"], m["Body"], m["MessageAttributes"]), (sent["MessageId"], TEXT + "\r", extras))
    c.change_message_visibility(QueueUrl=url, ReceiptHandle=m["ReceiptHandle"], VisibilityTimeout=0)
    same(receive(url), [])
    [m] = receive(dead, WaitTimeSeconds=20)
    same(m["MessageId"], sent["MessageId"])

    largest = "é" * (1 << 19)
    c.send_message(QueueUrl=dead, MessageBody=largest)
    assert receive(dead, WaitTimeSeconds=20)[0]["Body"] == largest
    refused("InvalidParameterValue", c.send_message, QueueUrl=dead, MessageBody=largest + "x")
    c.purge_queue(QueueUrl=dead)
    same(attributes(dead)["ApproximateNumberOfMessagesNotVisible"], "0")

    fifo = c.create_queue(QueueName="q.fifo", Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})[
        "QueueUrl"
    ]
    c.send_message_batch(
        QueueUrl=fifo,
        Entries=[{"Id": str(i), "MessageBody": body, "MessageGroupId": "g"} for i, body in enumerate("abac")],
    )
    same([m["Body"] for m in receive(fifo, WaitTimeSeconds=20)], list("abc"))

    orders, got = c.get_queue_url(QueueName="orders")["QueueUrl"], []
    while len(got) < 2:
        got += receive(orders, WaitTimeSeconds=20)
    same(
        sorted((m["Body"], list(m.get("MessageAttributes", []))) for m in got),
        [("/w==", ["weir.encoding"]), ("one", [])],
    )

    c.delete_queue(QueueUrl=url)
    e = refused("AWS.SimpleQueueService.NonExistentQueue", c.get_queue_url, QueueName="jobs")
    assert isinstance(e, c.exceptions.QueueDoesNotExist)
    refused(
        "AWS.SimpleQueueService.UnsupportedOperation",
        c.set_queue_attributes,
        QueueUrl=dead,
        Attributes={"Policy": "{}"},
    )


def mns(endpoint: str, key: str, secret: str) -> None:
    account = Account(endpoint, key, secret)
    queue = account.get_queue("mns-jobs")
    same(queue.create(QueueMeta(vis_timeout=600)), endpoint + "/queues/mns-jobs")
    refused("QueueAlreadyExist", queue.create, QueueMeta(vis_timeout=5))
    queue.set_attributes(QueueMeta(max_msg_size=2048))
    same(account.list_queue("mns"), ([endpoint + "/queues/mns-jobs"], ""))
    refused("MessageNotExist", queue.receive_message)

    message = Message(TEXT)
    message.set_user_properties(
        {"b": MessagePropertyValue("BINARY", b"\0"), "t": MessagePropertyValue("BOOLEAN", "true")}
    )
    message.add_system_property("baggage", MessageSystemPropertyValue("STRING", "k=v"))
    sent = queue.send_message(message)
    same(queue.peek_message().dequeue_count, 0)
    got = queue.receive_message(30)
    same(
        (got.message_id, got.message_body_md5, got.message_body),
        (sent.message_id, sent.message_body_md5, TEXT.encode()),
    )
    same(got.user_properties["b"].get_binary_value(), b"\0")
    same((got.user_properties["t"].get_data_type(), list(got.system_properties)), ("BOOLEAN", ["baggage"]))
    handle = queue.change_message_visibility(got.receipt_handle, 900).receipt_handle
    meta = queue.get_attributes()
    same((meta.visibility_timeout, meta.maximum_message_size, meta.inactive_messages), (600, 2048, 1))
    queue.delete_message(handle)

    e = refused("InvalidArgument", queue.batch_send_message, [Message("a"), Message("b", priority=17), Message("c")])
    same(["MessageId" in entry for entry in e.sub_errors], [True, False, True])
    same([m.message_body for m in queue.batch_peek_message(16)], [b"a", b"c"])
    handles = [m.receipt_handle for m in queue.batch_receive_message(16, 30)]
    e = refused("ReceiptHandleError", queue.batch_delete_message, [*handles, "bad"])
    same([entry["ReceiptHandle"] for entry in e.sub_errors], ["bad"])

    queue.batch_send_message([Message("late", priority=16), Message("usual"), Message("urgent", priority=1)])
    got = queue.batch_receive_message(16, 30)
    same([(m.message_body, m.priority) for m in got], [(b"urgent", 1), (b"usual", 8), (b"late", 16)])
    queue.batch_delete_message([m.receipt_handle for m in got])

    topic = account.get_topic("events")
    refused("TopicNotExist", topic.get_attributes)
    topic.create(TopicMeta())
    target = "acs:mns:cn-hangzhou:1:queues/mns-jobs"
    topic.get_subscription("all").subscribe(SubscriptionMeta(target, notify_content_format="JSON"))
    tagged = topic.get_subscription("tagged")
    tagged.subscribe(SubscriptionMeta(target, filter_tag="red", notify_content_format="SIMPLIFIED"))
    refused("EndpointInvalid", topic.get_subscription("push").subscribe, SubscriptionMeta("http://example.invalid"))
    same((tagged.get_attributes().filter_tag, len(topic.list_subscription()[0])), ("red", 2))
    queue.set_encoding(False)
    published = topic.publish_message(TopicMessage(TEXT, "blue"))
    [copy] = queue.batch_receive_message(16, 30)
    notification = json.loads(copy.message_body)
    same(
        [notification[name] for name in ("Message", "MessageId", "SubscriptionName")],
        [TEXT, published.message_id, "all"],
    )
    topic.get_subscription("all").unsubscribe()
    topic.publish_message(TopicMessage(TEXT, "red"))
    same([m.message_body for m in queue.batch_receive_message(16, 30)], [TEXT])
    topic.delete()
    same(account.list_topic()[0], [])

    orders = account.get_queue("orders")
    orders.set_encoding(False)
    got = [orders.receive_message(30) for _ in range(2)]
    same(
        sorted(base64.b64decode(m.message_body) if m.user_properties else m.message_body.encode() for m in got),
        [b"one", b"\xff"],
    )
    queue.delete()
    refused("QueueNotExist", queue.get_attributes)


{"sqs": sqs, "mns": mns}[sys.argv[1]](*sys.argv[2:])
