import string
from collections.abc import Callable

from kafka import KafkaConsumer

from billing import charge


def test_each_order_is_charged_once(brokers: list[str], heal: Callable[[], None]) -> None:
    orders = list(string.ascii_lowercase)
    charge(brokers, "charges", orders)

    heal()
    consumer = KafkaConsumer("charges", bootstrap_servers=brokers, auto_offset_reset="earliest")
    charges = []
    while orders[-1] not in charges:
        charges.append(next(consumer).value.decode())
    consumer.close()
    assert " ".join(charges) == " ".join(orders)
