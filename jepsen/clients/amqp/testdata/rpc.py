"""A request with a direct reply, over two pika connections with heartbeats."""

import sys

import pika

url = pika.URLParameters(sys.argv[1] + "?heartbeat=2")
server, client = (pika.BlockingConnection(url).channel() for _ in range(2))
server.queue_declare("requests", durable=True)
client.confirm_delivery()
try:
    client.basic_publish("", "nowhere", b"", mandatory=True)
except pika.exceptions.UnroutableError:
    print("unroutable")

replies = []
client.basic_consume(
    "amq.rabbitmq.reply-to", lambda _c, _m, p, body: replies.append((body, p.correlation_id)), auto_ack=True
)
client.basic_publish(
    "",
    "requests",
    b"21",
    pika.BasicProperties(reply_to="amq.rabbitmq.reply-to", correlation_id="id-1", headers={"s": "text", "n": 7}),
)
method, request, body = next(server.consume("requests"))
print(body, dict(sorted(request.headers.items())))
server.basic_publish(
    "", request.reply_to, str(2 * int(body)), pika.BasicProperties(correlation_id=request.correlation_id)
)
server.basic_ack(method.delivery_tag)
server.connection.close()
while not replies:
    client.connection.process_data_events(0.1)
print(*replies[0])

client.connection.sleep(8)  # pika gives up after 7 s without a heartbeat
try:
    client.queue_declare("missing", passive=True)
except pika.exceptions.ChannelClosedByBroker as e:
    print(e.reply_code)
client.connection.close()
