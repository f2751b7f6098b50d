"""Writes charges to a Kafka topic, and must not charge a customer twice.

With BUG=1 in the environment, the producer retries without idempotence. When a response is lost, it sends the batch
again, and the broker cannot tell that from a new charge.
"""

import os

from kafka import KafkaProducer


def charge(brokers: list[str], topic: str, orders: list[str]) -> None:
    """Writes one record for each order."""
    producer = KafkaProducer(bootstrap_servers=brokers, enable_idempotence=not os.environ.get("BUG"))
    try:
        for order in orders:
            producer.send(topic, order.encode()).get()
    finally:
        producer.close()
