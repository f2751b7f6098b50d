"""Reads partitions from every offset; see historyReaders in histories_clients_test.go."""

import sys

from kafka import KafkaConsumer, TopicPartition

ends = {}
for arg in sys.argv[2:]:
    topic, partition, end = arg.split(":")
    ends[TopicPartition(topic, int(partition))] = int(end)

for isolation, level in enumerate(["read_uncommitted", "read_committed"]):
    consumer = KafkaConsumer(bootstrap_servers=sys.argv[1], isolation_level=level, fetch_max_wait_ms=5)
    consumer.assign(list(ends))
    for start in range(max(ends.values())):
        for part, end in ends.items():
            consumer.seek(part, min(start, end))
        while any(consumer.position(part) < end for part, end in ends.items()):
            for records in consumer.poll(timeout_ms=20).values():
                for r in records:
                    print(isolation, start, r.topic, r.partition, r.offset)
    consumer.close()
