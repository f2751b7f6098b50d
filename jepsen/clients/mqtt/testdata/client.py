"""Sends a request to itself with paho-mqtt, over MQTT 5 and WebSocket, and prints what arrives.

Arguments: HOST PORT.
"""

import queue
import sys

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

PATIENCE = 45
events = queue.Queue()
client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, protocol=mqtt.MQTTv5, transport="websockets")
client.on_connect = lambda client, *_: client.subscribe([("requests/#", 2), ("$share/workers/jobs", 1)])
client.on_subscribe = lambda _client, _data, _id, codes, _properties: events.put([code.value for code in codes])
client.on_message = lambda _client, _data, message: events.put(message)
client.connect(sys.argv[1], int(sys.argv[2]))
client.loop_start()
print(events.get(timeout=PATIENCE))

properties = Properties(PacketTypes.PUBLISH)
properties.ResponseTopic = "responses/1"
properties.CorrelationData = b"42"
properties.UserProperty = [("a", "1"), ("a", "2")]
for topic in ("requests/1", "jobs"):
    client.publish(topic, b"x" * 100_000, qos=2, properties=properties).wait_for_publish(PATIENCE)
    m = events.get(timeout=PATIENCE)
    print(
        m.topic,
        m.qos,
        len(m.payload),
        m.properties.ResponseTopic,
        bytes(m.properties.CorrelationData),
        m.properties.UserProperty,
    )
client.disconnect()
client.loop_stop()
