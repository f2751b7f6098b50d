package weirtest

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// worldPoll is how often a World looks whether what it waits for has happened.
const worldPoll = 50 * time.Millisecond

// World is the simulated cluster of one run of an [App], and the machine on which the test's own code runs. Its methods
// may be called from any goroutine that Setup or Run has started. Those that cannot succeed fail the run.
type World struct {
	*Machine
	run   *appRun
	admin *bridge.Client // for CreateTopic; its requests set off no faults
}

// Seed returns the seed of this run.
func (w *World) Seed() uint64 { return w.run.spec.Seed }

// Rand returns a generator that depends only on the seed and on name. Unlike the global functions of math/rand, it
// gives the same numbers in a replay. One goroutine at a time may use it.
func (w *World) Rand(name string) *rand.Rand { return w.run.cluster.World.Rand("application " + name) }

// Addrs returns the Kafka addresses of the brokers as host:port. Only the dialers of the run can reach them.
func (w *World) Addrs() []string { return w.addrs(appcluster.KafkaPort) }

// ProtocolAddrs is Addrs for another protocol. Every broker serves every queue and topic. For SQS and MNS, put
// "http://" before an address. RocketMQ's gRPC protocol is not served.
func (w *World) ProtocolAddrs(p Protocol) []string {
	w.run.t.Helper()
	port, served := appPorts[p]
	if !served {
		w.run.t.Fatalf("weirtest: ProtocolAddrs: %q is not simulated; use weirtest.SQS, MNS, MQTT, AMQP or Remoting", p)
	}
	return w.addrs(port)
}

var appPorts = map[Protocol]string{
	SQS: appcluster.SQSPort, MNS: appcluster.MNSPort, MQTT: appcluster.MQTTPort, AMQP: appcluster.AMQPPort,
	Remoting: appcluster.RemotingPort,
}

func (w *World) addrs(port string) (addrs []string) {
	for _, host := range w.run.cluster.Hosts() {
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
	addrs := w.Addrs()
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
	conn, err := w.admin.Dial(context.Background(), addr)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // the response has been read
	return roundTrip(conn, req, resp)
}

// Heal ends the seed's faults, and returns once every broker serves again. Call it before assertions that need a
// working cluster. An instance that the test has cut off stays cut off.
func (w *World) Heal() {
	r := w.run
	r.t.Helper()
	if !r.isRunning.Load() {
		r.t.Fatalf("weirtest: Heal: no faults happen during Setup; call it in Run")
	}
	r.bridge.Call(r.faults.Stop)
	for healed := false; ; time.Sleep(worldPoll) {
		r.bridge.Call(func() { healed = r.faults.HasHealed() })
		if healed {
			r.note(clusterSource, "the faults have ended, and every broker serves")
			return
		}
	}
}

// Start runs main in a new goroutine, as one instance of the application with a machine of its own. main must connect
// with the dialer of that machine, and return when ctx ends. An instance that still runs when Run returns is stopped.
// The name is for the timeline.
func (w *World) Start(name string, main func(ctx context.Context, m *Machine)) *Instance {
	ctx, cancel := context.WithCancel(w.run.t.Context())
	in := &Instance{machine: w.run.newMachine(name), cancel: cancel, returned: make(chan struct{})}
	w.run.t.Cleanup(in.stopAtEnd)
	w.run.note(name, "starts")
	go func() {
		defer close(in.returned)
		main(ctx, in.machine)
	}()
	return in
}

// Instance controls a process of the application that [World.Start] has started.
type Instance struct {
	machine  *Machine
	cancel   context.CancelFunc
	returned chan struct{}
}

// Stop ends the instance's context, as a graceful shutdown does, and waits until its function has returned.
func (in *Instance) Stop() {
	in.machine.note("is told to stop")
	in.cancel()
	<-in.returned
}

// stopAtEnd waits for an instance unless it has no way to say goodbye to its brokers, which it might try for ever.
func (in *Instance) stopAtEnd() {
	in.cancel()
	if !in.machine.isUnreachable.Load() {
		<-in.returned
	}
}

// Kill crashes the instance. Its connections reset, it cannot connect again, and then its context ends. Go cannot end a
// goroutine from outside, so code that acts on anything but the network must check that context first.
func (in *Instance) Kill() {
	m := in.machine
	m.isKilled.Store(true)
	m.isUnreachable.Store(true)
	m.run.bridge.Call(func() {
		m.note("is killed")
		m.client.Kill()
		in.cancel()
	})
}

// CutOff drops every packet between the instance and the brokers, without telling either side. The instance keeps
// running, as one does whose network has failed, until it is stopped or reconnected.
func (in *Instance) CutOff() {
	m := in.machine
	m.isUnreachable.Store(true)
	m.run.bridge.Call(func() {
		m.note("is cut off from the brokers")
		m.run.cluster.World.Partition([]string{m.client.MachineName()}, m.run.cluster.Hosts())
	})
}

// Reconnect ends CutOff. What was sent meanwhile arrives, unless its connection has timed out.
func (in *Instance) Reconnect() {
	m := in.machine
	m.run.t.Helper()
	if m.isKilled.Load() {
		m.run.t.Fatalf("weirtest: Reconnect: %s was killed; start another instance", m.name)
	}
	m.isUnreachable.Store(false)
	m.run.bridge.Call(func() {
		m.note("is connected again")
		for _, broker := range m.run.cluster.Hosts() {
			m.run.cluster.World.Unblock(m.client.MachineName(), broker)
			m.run.cluster.World.Unblock(broker, m.client.MachineName())
		}
	})
}
