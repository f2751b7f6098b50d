package weirtest

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
)

// worldPoll is how often a World looks whether what it waits for has happened.
const worldPoll = 50 * time.Millisecond

// World is the simulated cluster of one run of an [App], and the machine on which the test's own code runs. Its methods
// may be called from any goroutine that Setup or Run has started. Those that cannot succeed fail the run.
type World struct {
	*Machine
	run *appRun
}

// Seed returns the seed of this run.
func (w *World) Seed() uint64 { return w.run.spec.Seed }

// Rand returns a generator that depends only on the seed and on name. Unlike the global functions of math/rand, it
// gives the same numbers in a replay. One goroutine at a time may use it.
func (w *World) Rand(name string) *rand.Rand { return w.run.cluster.World.Rand("application " + name) }

// Addrs returns the Kafka addresses of the brokers as host:port. Only the dialers of the run can reach them. They stay
// valid when a broker is replaced, as names in DNS do. The addresses that the brokers advertise may not.
func (w *World) Addrs() []string { return w.run.addrs(appcluster.KafkaPort) }

// ProtocolAddrs is Addrs for another protocol. Every broker serves every queue and topic. For SQS and MNS, put
// "http://" before an address. RocketMQ's gRPC protocol is not served.
func (w *World) ProtocolAddrs(p Protocol) []string {
	w.run.t.Helper()
	port, served := appPorts[p]
	if !served {
		w.run.t.Fatalf("weirtest: ProtocolAddrs: %q is not simulated; use weirtest.SQS, MNS, MQTT, AMQP or Remoting", p)
	}
	return w.run.addrs(port)
}

var appPorts = map[Protocol]string{
	SQS: appcluster.SQSPort, MNS: appcluster.MNSPort, MQTT: appcluster.MQTTPort, AMQP: appcluster.AMQPPort,
	Remoting: appcluster.RemotingPort,
}

func (r *appRun) addrs(port string) (addrs []string) {
	for _, host := range r.cluster.Hosts() {
		addrs = append(addrs, host+":"+port)
	}
	return addrs
}

// CreateTopic creates a Kafka topic, unless it exists. It waits for the faults that are in its way. A topic that a
// client creates by using it has one partition.
func (w *World) CreateTopic(topic string, partitions int32) {
	w.run.t.Helper()
	if partitions < 1 {
		w.run.t.Fatalf("weirtest: CreateTopic(%q, %d): a topic needs at least one partition", topic, partitions)
	}
	req := newCreateTopicRequest(topic, partitions)
	addrs := w.run.addrs(appcluster.AdminPort)
	for attempt := 0; ; attempt++ {
		resp := kmsg.NewPtrCreateTopicsResponse()
		if w.request(addrs[attempt%len(addrs)], req, resp) == nil {
			result := resp.Topics[0]
			if result.ErrorCode == 0 || result.ErrorCode == kerr.TopicAlreadyExists.Code {
				return
			}
			if err := kafkaError(result.ErrorCode, result.ErrorMessage); !kerr.IsRetriable(err) {
				w.run.t.Fatalf("weirtest: CreateTopic(%q, %d): %v", topic, partitions, err)
			}
		}
		time.Sleep(worldPoll)
	}
}

func (w *World) request(addr string, req kmsg.Request, resp kmsg.Response) error {
	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	conn, err := w.run.admin.Dial(ctx, addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the response has been read
	return roundTrip(conn, req, resp)
}

// Heal ends the seed's faults, and returns once their outages are over and every broker serves again. Call it before
// assertions that need a working cluster. An instance that the test has cut off stays cut off.
func (w *World) Heal() {
	r := w.run
	r.t.Helper()
	if !r.isRunning.Load() {
		r.t.Fatalf("weirtest: Heal: no faults happen during Setup; call it in Run")
	}
	r.bridge.Call(r.endFaults)
	for healed := false; ; time.Sleep(worldPoll) {
		r.bridge.Call(func() { healed = r.faults.HasHealed() })
		if healed {
			r.note(clusterSource, "the faults have ended, and every broker serves")
			return
		}
	}
}
