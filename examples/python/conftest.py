"""Connects the tests to the cluster of `weir dev run`."""

import os
import urllib.request
from collections.abc import Callable

import pytest


def control(action: str) -> None:
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    opener.open(f"{os.environ['WEIRTEST_CONTROL']}/{action}", data=b"").close()


@pytest.fixture
def brokers() -> list[str]:
    """The Kafka addresses of a cluster in which faults happen."""
    if "WEIRTEST_CONTROL" not in os.environ:
        pytest.fail("these tests need a cluster; run them with: weir dev run -- pytest")
    control("resume")
    return os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")


@pytest.fixture
def heal() -> Callable[[], None]:
    """A function that ends the faults for the rest of the test, and returns once every broker serves."""
    return lambda: control("heal")
