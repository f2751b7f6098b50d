//go:build integration && kafka

package messaging

import (
	"testing"
	"time"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/jepsen/clients/internal/lean"
)

const (
	messageBytes   = 1 << 10
	mqttPublishers = 100
	// maxBacklog keeps senders from taking the processors for messages that nobody consumes.
	maxBacklog = 4096
)

// load returns what loadgen.Run needs for one window on a server.
type load func(b *testing.B, addr string) (loadgen.Plan, loadgen.Driver)

// The loads at full speed.
var (
	amqpLoad     = leanLoad(lean.AMQP, lean.Load{Senders: 5, Batch: 100, Consumers: 1})
	sqsLoad      = leanLoad(lean.SQS, lean.Load{Senders: 32, Batch: lean.SQSMaxBatch, Consumers: 32})
	rocketLoad   = leanLoad(lean.RocketMQ, lean.Load{Senders: 256, Consumers: 16})
	remotingLoad = leanLoad(remotingDriver, lean.Load{Senders: 256, Consumers: lean.RemotingQueues})
)

func leanLoad(driver func(lean.Load) loadgen.Driver, clients lean.Load) load {
	return func(_ *testing.B, addr string) (loadgen.Plan, loadgen.Driver) {
		clients.Addr = addr
		return loadgen.Plan{
			Payloads: loadgen.TextPayloads(messageBytes), Subscriptions: min(clients.Consumers, 1), MaxBacklog: maxBacklog,
			Warmup: loadgen.RampUp(*window), Duration: *window,
		}, driver(clients)
	}
}

func remotingDriver(l lean.Load) loadgen.Driver { return lean.Remoting(l, l.Addr != brokerAddr) }

// mqttDeliveries does not wait for its subscriber, because mosquitto drops what exceeds a subscriber's queue.
func mqttDeliveries(b *testing.B, addr string) (loadgen.Plan, loadgen.Driver) {
	plan, driver := leanLoad(lean.MQTT, lean.Load{Senders: mqttPublishers, Consumers: 1})(b, addr)
	plan.MaxBacklog = 0
	plan.Drain = time.Second
	return plan, driver
}

// kafkaLoad has a topic for each run, so that the disk does not fill.
func kafkaLoad(l omb.TunedLoad) load {
	return func(b *testing.B, addr string) (loadgen.Plan, loadgen.Driver) {
		plan, driver, err := l.On(omb.Target{Addr: addr}, *window)
		check(b, err)
		return plan, driver
	}
}

// oneSender returns the load of a client that sends one message at a time.
func oneSender(driver func(lean.Load) loadgen.Driver) load {
	return leanLoad(driver, lean.Load{Senders: 1, Batch: 1})
}
