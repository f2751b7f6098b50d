package amqp_test

import (
	"strings"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	"github.com/weirmq/weir/internal/harness/optiontable"
	"github.com/weirmq/weir/sim/messaging/amqpconn"
)

var queueArgumentOptions = []amqpOption{
	{Names: "x-message-ttl", Verdict: optiontable.Honoured, Check: keepsOfTwo(`"x-message-ttl":100`)},
	{Names: "x-max-length", Verdict: optiontable.Honoured, Check: keepsOfTwo(`"x-max-length":1`, "b")},
	{Names: "x-max-length-bytes", Verdict: optiontable.Honoured, Check: keepsOfTwo(`"x-max-length-bytes":1`, "b")},
	{
		Names: "x-overflow", Verdict: optiontable.Honoured,
		Note:  "Unlike in RabbitMQ, `reject-publish-dlx` also works in a quorum queue",
		Check: keepsOfTwo(`"x-max-length":1`+testrig.RejectPublish, "a"),
	},
	{Names: "x-expires", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Declare("new", `"x-expires":1000`)
		k.Sleep(10 * time.Second)
		lacksQueue(k, "new")
	}},
	{
		Names: "x-dead-letter-exchange, x-dead-letter-routing-key", Verdict: optiontable.Honoured,
		Check: func(k testrig.AMQPClient) {
			k.Declare("new", `"x-message-ttl":1,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"q"`)
			k.Fill("new", "a")
			k.Yields("q", "a")
		},
	},
	{
		Names: "x-dead-letter-strategy", Verdict: optiontable.Honoured,
		Note: "It has [preconditions](#at-least-once-dead-lettering)",
		Check: func(k testrig.AMQPClient) {
			k.Declare("new", testrig.ParksForDLX)
			k.Fill("new", "a")
			parks(k, "new", 1)
		},
	},
	{
		Names: "x-delivery-limit", Verdict: optiontable.Honoured,
		Note: "It also works in a classic queue",
		Check: func(k testrig.AMQPClient) {
			k.Declare("new", `"x-delivery-limit":0`)
			k.Fill("new", "a", "b")
			k.Post(amqpMethod{ID: amqpwire.BasicReject, Tag: k.Hold("new"), Requeue: true})
			k.Yields("new", "b")
		},
	},
	{
		Names: "x-max-priority", Verdict: optiontable.Honoured,
		Note:  "A quorum queue refuses it, as in RabbitMQ",
		Check: servesByPriority,
	},
	{Names: "x-single-active-consumer", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Declare("new", `"x-single-active-consumer":true`)
		getsAllBefore(k, "new", "")
	}},
	{
		Names: "x-consumer-timeout", Verdict: optiontable.Honoured,
		Note: "The queue keeps the value of its first declaration",
		Check: func(k testrig.AMQPClient) {
			k.Declare("new", `"x-consumer-timeout":1000`)
			timesOut(k, "new", "")
		},
	},
	{
		Names: "x-queue-type", Verdict: optiontable.Honoured,
		Note: "The broker accepts `classic` and `quorum`, and refuses `stream`",
		Check: func(k testrig.AMQPClient) {
			countsDeliveries(k)
			k.Refuses(amqpwire.PreconditionFailed, k.Declaration("stream", `"x-queue-type":"stream"`))
		},
	},
	{
		Names: "x-max-age", Verdict: optiontable.Refused,
		Note: "It is the retention of a stream. Use `x-message-ttl`, or a Kafka topic",
		Check: func(k testrig.AMQPClient) {
			k.Refuses(amqpwire.PreconditionFailed, k.Declaration("new", `"x-max-age":"1D"`))
		},
	},
	{
		Names: "x-queue-mode, x-queue-version", Verdict: optiontable.Harmless,
		Note:  "They choose among RabbitMQ's storage engines",
		Check: keepsOfTwo(`"x-queue-mode":"lazy","x-queue-version":2`, "a", "b"),
	},
	{
		Names: "x-max-in-memory-length, x-max-in-memory-bytes", Verdict: optiontable.Harmless,
		Note:  "A backlog is never kept in memory",
		Check: keepsOfTwo(`"x-max-in-memory-length":1,"x-max-in-memory-bytes":1`, "a", "b"),
	},
	{
		Names:   "x-quorum-initial-group-size, x-quorum-target-group-size, x-initial-cluster-size",
		Verdict: optiontable.Harmless,
		Note:    "A queue has no replicas: [the WAL and the bucket](../guarantees.md) make it durable",
		Check: keepsOfTwo(`"x-quorum-initial-group-size":3,"x-quorum-target-group-size":3,"x-initial-cluster-size":3`, "a",
			"b"),
	},
	{
		Names: "x-queue-leader-locator, x-queue-master-locator", Verdict: optiontable.Harmless,
		Note:  "The balancer places leaders, and any broker serves any queue",
		Check: keepsOfTwo(`"x-queue-leader-locator":"balanced","x-queue-master-locator":"client-local"`, "a", "b"),
	},
	{
		Names: "x-stream-max-segment-size-bytes, x-stream-filter-size-bytes", Verdict: optiontable.Harmless,
		Note:  "They size the files of a stream",
		Check: keepsOfTwo(`"x-stream-max-segment-size-bytes":1,"x-stream-filter-size-bytes":16`, "a", "b"),
	},
}

var routingOptions = []amqpOption{
	{Names: "alternate-exchange", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Exchange("x", "direct", `"alternate-exchange":"amq.fanout"`)
		k.Bind("q", "amq.fanout", "")
		publishHeaders(k, "x", "", "a")
		k.Yields("q", "a")
	}},
	{
		Names: "x-delayed-type", Verdict: optiontable.Honoured,
		Note:  "It applies to an exchange of the type `x-delayed-message`",
		Check: delaysMessages,
	},
	{
		Names: "x-match", Verdict: optiontable.Honoured,
		Note: "The binding's other arguments are the headers to match. As in RabbitMQ, on other types of exchange the " +
			"arguments only distinguish one binding from another",
		Check: func(k testrig.AMQPClient) {
			k.Bind("q", "amq.headers", `"x-match":"any","a":1,"b":2`)
			publishHeaders(k, "amq.headers", `"a":1`, "one")
			publishHeaders(k, "amq.headers", `"a":2`, "none")
			k.Yields("q", "one")
		},
	},
	{
		Names:   "x-local-random, x-consistent-hash, x-modulus-hash, x-random, x-recent-history, x-jms-topic",
		Verdict: optiontable.Refused,
		Note:    "These are types of exchange. weir supports neither them nor their arguments",
		Check: func(k testrig.AMQPClient) {
			for kind := range strings.FieldsSeq("local-random consistent-hash modulus-hash random recent-history jms-topic") {
				k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "x-" + kind})
			}
		},
	},
}

var consumerOptions = []amqpOption{
	{Names: "x-priority", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		getsAllBefore(k, "q", `"x-priority":-1`)
	}},
	{
		Names: "x-consumer-timeout", Verdict: optiontable.Honoured,
		Note: "It overrides the queue's timeout",
		Check: func(k testrig.AMQPClient) {
			timesOut(k, "q", `"x-consumer-timeout":1000`)
		},
	},
	{
		Names: "x-stream-offset, x-stream-filter, x-stream-match-unfiltered", Verdict: optiontable.Refused,
		Note: "RabbitMQ's classic and quorum queues refuse them too",
		Check: func(k testrig.AMQPClient) {
			for _, args := range []string{`"x-stream-offset":0`, `"x-stream-filter":"a"`, `"x-stream-match-unfiltered":true`} {
				k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", Args: k.Table(args)})
			}
		},
	},
	{
		Names: "x-credit, x-cancel-on-ha-failover", Verdict: optiontable.Harmless,
		Note: "The first is internal to RabbitMQ's AMQP 1.0. The second belonged to mirrored queues. In weir, a " +
			"consumer keeps its messages when the queue's leader changes",
		Check: func(k testrig.AMQPClient) {
			k.Consume("q", `"x-credit":{},"x-cancel-on-ha-failover":true`)
			k.Publish("", "q")
			k.Await(amqpwire.BasicDeliver)
		},
	},
}

var messageOptions = []amqpOption{
	{
		Names:   "content-type, content-encoding, correlation-id, message-id, timestamp, type, app-id, cluster-id",
		Verdict: optiontable.Honoured,
		Note:    "Consumers get them unchanged",
		Check: passesOn(amqpwire.Properties{
			amqpwire.ContentType: {'a'}, amqpwire.ContentEncoding: {'b'}, amqpwire.CorrelationID: {'c'},
			amqpwire.MessageID: {'d'}, amqpwire.Timestamp: {7: 1}, amqpwire.Type: {'e'}, amqpwire.AppID: {'f'},
			amqpwire.ClusterID: {'g'},
		}),
	},
	{
		Names: "headers", Verdict: optiontable.Honoured,
		Note: "The broker passes on the headers that are not listed here, such as `x-stream-filter-value`",
		Check: passesOn(amqpwire.Properties{
			amqpwire.Headers: amqpwire.Table{}.With("x-stream-filter-value", amqpwire.String("a")),
		}),
	},
	{
		Names: "delivery-mode", Verdict: optiontable.Harmless,
		Note:  "It is passed on, and a transient message is durable too",
		Check: passesOn(amqpwire.Properties{amqpwire.DeliveryMode: {1}}),
	},
	{Names: "priority", Verdict: optiontable.Honoured, Check: servesByPriority},
	{
		Names: "expiration", Verdict: optiontable.Honoured,
		Note: "A Kafka topic ignores it, and applies its own retention",
		Check: func(k testrig.AMQPClient) {
			k.PublishWith(amqpMethod{Key: "q"}, amqpwire.Properties{amqpwire.Expiration: []byte("100")}, "a")
			k.Fill("q", "b")
			k.Yields("q", "b")
		},
	},
	{
		Names: "user-id", Verdict: optiontable.Honoured,
		Note: "It must name the connection's user",
		Check: func(k testrig.AMQPClient) {
			passesOn(amqpwire.Properties{amqpwire.UserID: []byte("guest")})(k)
			k.PublishWith(amqpMethod{Key: "q"}, amqpwire.Properties{amqpwire.UserID: []byte("other")}, "a")
			k.Closes(amqpwire.PreconditionFailed)
		},
	},
	{
		Names: "reply-to", Verdict: optiontable.Honoured,
		Note: "This includes direct reply-to with `amq.rabbitmq.reply-to`",
		Check: func(k testrig.AMQPClient) {
			const direct = "amq.rabbitmq.reply-to"
			k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: direct, NoAck: true})
			k.PublishWith(amqpMethod{Key: "q"}, amqpwire.Properties{amqpwire.ReplyTo: []byte(direct)}, "a")
			k.Publish("", string(propertiesIn(k, "q")[amqpwire.ReplyTo]))
			k.Await(amqpwire.BasicDeliver)
		},
	},
	{Names: "CC, BCC", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		publishHeaders(k, "", `"CC":["q"]`, "a")
		publishHeaders(k, "", `"BCC":["q"]`, "b")
		k.Yields("q", "a", "b")
	}},
	{
		Names: "x-delay", Verdict: optiontable.Honoured,
		Note:  "A delayed-message exchange applies it",
		Check: delaysMessages,
	},
	{
		Names: "x-delivery-count", Verdict: optiontable.Honoured,
		Note:  "A quorum queue sets it",
		Check: countsDeliveries,
	},
	{
		Names: "x-death, x-first-death-*, x-last-death-*", Verdict: optiontable.Honoured,
		Note: "The broker sets them on a dead letter, in place of the publisher's",
		Check: func(k testrig.AMQPClient) {
			k.Declare("new", testrig.ParksForDLX)
			addTarget(k, "q", "")
			k.Fill("new", "a")
			k.Sleep(time.Second)
			headers := amqpwire.Table(propertiesIn(k, "q")[amqpwire.Headers])
			for _, name := range []string{"x-death", "x-first-death-reason", "x-last-death-reason"} {
				assert.Contains(k.T, string(headers.Get(name).Data), "expired")
			}
		},
	},
}

var methodOptions = []amqpOption{
	{Names: "passive", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		lacksQueue(k, "new")
		k.Refuses(amqpwire.NotFound, amqpMethod{ID: amqpwire.ExchangeDeclare, Exchange: "x", Passive: true})
	}},
	{
		Names: "durable", Verdict: optiontable.Harmless,
		Note: "Repeated declarations must give the same value, but a transient queue or exchange is durable too",
		Check: func(k testrig.AMQPClient) {
			k.Call(amqpMethod{ID: amqpwire.QueueDeclare, Queue: "new"})
			k.Refuses(amqpwire.PreconditionFailed, k.Declaration("new", ""))
		},
	},
	{
		Names: "exclusive", Verdict: optiontable.Honoured,
		Note: "Both a queue and a consumer can be exclusive",
		Check: func(k testrig.AMQPClient) {
			k.Call(amqpMethod{ID: amqpwire.QueueDeclare, Queue: "new", Exclusive: true})
			k.Refuses(amqpwire.ResourceLocked, amqpMethod{ID: amqpwire.BasicGet, Queue: "new"})
			k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", Exclusive: true})
			k.Refuses(amqpwire.AccessRefused, amqpMethod{ID: amqpwire.BasicConsume, Queue: "q"})
		},
	},
	{Names: "auto-delete, consumer-tag", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Call(amqpMethod{ID: amqpwire.QueueDeclare, Queue: "new", AutoDelete: true})
		k.Call(amqpMethod{ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "fanout", AutoDelete: true})
		k.Bind("new", "x", "")
		k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "new", Consumer: "mine"})
		k.Call(amqpMethod{ID: amqpwire.BasicCancel, Consumer: "mine"})
		lacksQueue(k, "new")
		k.API("GET", "exchanges/%2F/x", "", "404")
	}},
	{Names: "internal", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Call(amqpMethod{ID: amqpwire.ExchangeDeclare, Exchange: "x", Text: "fanout", Internal: true})
		k.Publish("x", "")
		k.Closes(amqpwire.AccessRefused)
	}},
	{Names: "if-unused, if-empty", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		useEverything(k)
		k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.QueueDelete, Queue: "q", IfEmpty: true})
		k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.QueueDelete, Queue: "consumed", IfUnused: true})
		k.Refuses(amqpwire.PreconditionFailed, amqpMethod{ID: amqpwire.ExchangeDelete, Exchange: "dlx", IfUnused: true})
	}},
	{Names: "no-wait", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		for _, id := range []amqpwire.MethodID{
			amqpwire.ExchangeDeclare, amqpwire.QueueDeclare, amqpwire.QueueBind, amqpwire.ExchangeBind,
			amqpwire.ExchangeUnbind, amqpwire.BasicConsume, amqpwire.BasicCancel, amqpwire.QueuePurge,
			amqpwire.QueueDelete, amqpwire.ExchangeDelete, amqpwire.ConfirmSelect,
		} {
			k.Post(amqpMethod{
				ID: id, NoWait: true, Queue: "new", Exchange: "x", Destination: "x", Text: "fanout", Consumer: "c",
			})
			k.Flush()
		}
	}},
	{Names: "no-ack", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Fill("q", "a", "b")
		k.Call(amqpMethod{ID: amqpwire.BasicGet, Queue: "q", NoAck: true})
		k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", NoAck: true})
		k.Await(amqpwire.BasicDeliver)
		k.Call(amqpMethod{ID: amqpwire.ChannelClose})
		k.Second().Yields("q")
	}},
	{
		Names: "no-local", Verdict: optiontable.Harmless,
		Note: "RabbitMQ ignores it too, so its clients expect their own messages",
		Check: func(k testrig.AMQPClient) {
			k.Call(amqpMethod{ID: amqpwire.BasicConsume, Queue: "q", NoLocal: true})
			k.Publish("", "q")
			k.Await(amqpwire.BasicDeliver)
		},
	},
	{Names: "mandatory", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.PublishWith(amqpMethod{Key: "none"}, amqpwire.Properties{}, "a")
		k.Flush()
		k.PublishWith(amqpMethod{Key: "none", Mandatory: true}, amqpwire.Properties{}, "a")
		k.Await(amqpwire.BasicReturn)
	}},
	{
		Names: "multiple, requeue", Verdict: optiontable.Honoured,
		Note: "As in RabbitMQ, `basic.recover` without `requeue` gets 540",
		Check: func(k testrig.AMQPClient) {
			k.Fill("q", "a", "b", "c")
			k.Post(amqpMethod{ID: amqpwire.BasicNack, Tag: k.Hold("q")})
			k.Hold("q")
			k.Post(amqpMethod{ID: amqpwire.BasicNack, Tag: k.Hold("q"), Multiple: true, Requeue: true})
			k.Yields("q", "b", "c")
			k.Refuses(amqpwire.NotImplemented, amqpMethod{ID: amqpwire.BasicRecover})
		},
	},
	{Names: "prefetch-count, global", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k.Call(amqpMethod{ID: amqpwire.BasicQos, Prefetch: 1, Global: true})
		k.Consume("q", "")
		k.Consume("q", "")
		k.Second().Fill("q", "a", "b")
		k.Await(amqpwire.BasicDeliver)
		k.Second().Yields("q", "b")
	}},
	{
		Names: "immediate, prefetch-size, active=false", Verdict: optiontable.Refused,
		Note: "The reply code is 540, as in RabbitMQ",
		Check: func(k testrig.AMQPClient) {
			k.Refuses(amqpwire.NotImplemented, amqpMethod{ID: amqpwire.BasicQos, PrefetchBytes: 1})
			k.Refuses(amqpwire.NotImplemented, amqpMethod{ID: amqpwire.ChannelFlow})
			k.PublishWith(amqpMethod{Key: "q", Immediate: true}, amqpwire.Properties{}, "a")
			k.Closes(amqpwire.NotImplemented)
		},
	},
}

var connectionOptions = []amqpOption{
	{Names: "channel-max", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k = negotiate(k, "", amqpconn.Handshake{ChannelMax: 1})
		k.Write((&amqpMethod{ID: amqpwire.ChannelOpen}).Append(nil, 2))
		k.Closes(amqpwire.NotAllowed)
	}},
	{Names: "frame-max", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k = negotiate(k, "", amqpconn.Handshake{FrameMax: amqpwire.FrameMin})
		k.Fill("q", strings.Repeat("x", 2*amqpwire.FrameMin))
		k.Hold("q")
		k.Frame() // the content header
		assert.Len(k.T, k.Frame().Payload, amqpwire.FrameMin-amqpwire.FrameOverhead)
	}},
	{Names: "heartbeat", Verdict: optiontable.Honoured, Check: func(k testrig.AMQPClient) {
		k = negotiate(k, "", amqpconn.Handshake{Heartbeat: 1})
		assert.EqualValues(k.T, amqpwire.FrameHeartbeat, k.Frame().Type)
	}},
	{
		Names: "consumer_cancel_notify", Verdict: optiontable.Honoured,
		Note: "The broker also honours the capability `authentication_failure_close`, which decides whether a failed " +
			"login gets a reply",
		Check: func(k testrig.AMQPClient) {
			told := negotiate(k, `"capabilities":{"consumer_cancel_notify":true}`, amqpconn.Handshake{})
			told.Consume("q", "")
			k.Consume("q", "")
			k.Call(amqpMethod{ID: amqpwire.QueueDelete, Queue: "q"})
			told.Await(amqpwire.BasicCancel)
			k.Flush()
		},
	},
	{
		Names: "connection.blocked, locale, connection_name", Verdict: optiontable.Harmless,
		Note: "weir does not offer `connection.blocked`, because it slows a publisher down by not reading from it. " +
			"The only locale is `en_US`. `connection_name` only labels the connection for operators",
		Check: func(k testrig.AMQPClient) {
			k = negotiate(k, `"capabilities":{"connection.blocked":true},"connection_name":"mine"`, amqpconn.Handshake{})
			keepsOfTwo("", "a", "b")(k)
		},
	},
}
