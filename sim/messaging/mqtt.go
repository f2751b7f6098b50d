package messaging

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/workload"
)

// A third of the seeds have MQTT clients, which speak versions 3.1.1 and 5 to any broker at every QoS. They acknowledge
// late, leave wills, share a subscription, and drop, resume and take over sessions. They subscribe while a value is
// being retained or cleared. The checks are these:
//
//   - An acknowledged message is durable and arrives in order. At QoS 2 it arrives only once.
//   - Nothing arrives that the client has not subscribed to.
//   - A session lasts until its expiry and has one holder.
//   - A retained value is current, and a will has a cause.
//   - After the faults, every session and a Kafka consumer have every message, and every due will is published.

// The roles of the MQTT workload.
const (
	RoleMQTTDevice   workload.Role = "mqtt-device"   // publishes and subscribes, mostly in a persistent session
	RoleMQTTRetainer workload.Role = "mqtt-retainer" // sets and clears retained messages while a new client subscribes
	RoleMQTTConsumer workload.Role = "mqtt-consumer" // reads the messages through the Kafka protocol
)

// The operations of the MQTT workload. They are stored in plans.
const (
	OpMQTTPublish   workload.OpKind = "mqtt-publish"
	OpMQTTSubscribe workload.OpKind = "mqtt-subscribe" // or unsubscribe
	OpMQTTReceive   workload.OpKind = "mqtt-receive"   // no seed draws it; plans use it to connect and wait
	OpMQTTLeave     workload.OpKind = "mqtt-leave"     // with or without DISCONNECT, and with messages under way
	OpMQTTTakeOver  workload.OpKind = "mqtt-take-over" // the device connects again and leaves its connection open
	OpMQTTRetain    workload.OpKind = "mqtt-retain"
	OpMQTTConsume   workload.OpKind = "mqtt-consume"
)

const (
	mqttTopic     = "mqtt"
	sessionsTopic = "__mqtt_sessions"
	mqttPort      = "1883"
	sharedFilter  = "$share/crew/jobs/+"
)

var mqttRoles = []workload.Role{RoleMQTTDevice, RoleMQTTRetainer, RoleMQTTConsumer}

func mqttFeature() workload.Feature {
	return workload.Feature{
		Name:  "mqtt",
		Roles: mqttRoles,
		Ops: []workload.OpKind{
			OpMQTTPublish, OpMQTTSubscribe, OpMQTTReceive, OpMQTTLeave, OpMQTTTakeOver, OpMQTTRetain, OpMQTTConsume,
		},
		Topics: []string{mqttTopic, "mqtt.retained", sessionsTopic, sessionsTopic},
		Work: []string{
			msgcheck.WorkMQTTDelivered, msgcheck.WorkMQTTExactlyOnce, msgcheck.WorkMQTTResumed, msgcheck.WorkMQTTRetained,
			msgcheck.WorkMQTTWills, msgcheck.WorkMQTTCancelled,
		},
		DrawClients: drawMQTTClients, DrawOp: drawMQTTOp, Start: newMQTTRun,
	}
}

func drawMQTTClients(rng *rand.Rand, s *workload.Settings) (clients []workload.Client) {
	// Both leave a third of all seeds, because more standalone ones corrupt data and so get no features.
	if n := rng.IntN(5); n > 2 || n > 1 && s.Cluster != nil {
		return nil
	}
	add := func(role workload.Role, think time.Duration, ids ...int32) {
		for _, id := range ids {
			clients = append(clients, workload.Client{
				ID: id, Role: role, Machine: workload.CoreClients, Think: think, Wait: think, Pick: rng.Uint64(),
			})
		}
	}
	add(RoleMQTTDevice, 400*time.Millisecond, 111, 112, 113)
	add(RoleMQTTRetainer, 900*time.Millisecond, 114)
	add(RoleMQTTConsumer, 700*time.Millisecond, 115)
	return clients
}

func drawMQTTOp(rng *rand.Rand, c *workload.Client) workload.Op {
	wait := host.Time(rng.Int64N(max(1, int64(c.Wait))))
	op := workload.Op{Kind: OpMQTTPublish, Patience: workload.RequestTimeout, Wait: wait, Pick: rng.Uint64()}
	switch n := rng.IntN(20); {
	case c.Role == RoleMQTTRetainer:
		op.Kind = OpMQTTRetain
	case c.Role == RoleMQTTConsumer:
		op.Kind = OpMQTTConsume
	case n < 3:
		op.Kind = OpMQTTLeave
	case n < 5:
		op.Kind = OpMQTTTakeOver
	case n < 8:
		op.Kind = OpMQTTSubscribe
	}
	return op
}

// serveMQTT adds the MQTT listeners to a node's configuration, if the run has MQTT clients.
func serveMQTT(s *workload.Settings, cfg *node.Config) {
	if !s.Has(mqttRoles...) {
		return
	}
	cfg.Listeners.MQTT = []broker.Listener{{Listen: ":" + mqttPort}}
}

// mqttSites makes brokers drop retained bodies and parts of their index at once, in half of the runs. Otherwise that
// takes megabytes.
func mqttSites(s *workload.Settings) []string {
	if clients := s.ClientsIn(mqttRoles...); len(clients) > 0 && clients[0].Pick%2 == 0 {
		return []string{"broker.mqtt.evict", "broker.mqtt.shrink"}
	}
	return nil
}

// isCreatedForWills reports whether a topic is one that MQTT creates on first use, and that the wills of stored
// sessions may need.
func isCreatedForWills(topic string, exists func(string) bool) bool {
	return exists(sessionsTopic) && strings.HasSuffix("."+strings.TrimSuffix(topic, ".retained"), "."+mqttTopic)
}

// mqttRun is the MQTT workload of one run. It implements mqttclient.Observer.
type mqttRun struct {
	env     workload.Env
	history *msgcheck.MQTTHistory
	clock   int64 // the time of the last event
	clients []*mqttClient

	// partitions is how many the clients give the topic before they connect. With 0 the broker creates it.
	partitions    int32
	configs       []kmsg.CreateTopicsRequestTopicConfig
	ready, shares bool
	brokers       []string // as of the Kafka consumer's last Metadata request
	tail          mqttConsumer
	bystanders    int // clients that the checks after the faults have made up
}

func newMQTTRun(env workload.Env) workload.FeatureRun {
	expiration := int64(env.Settings().Node.ProducerExpiration)
	r := &mqttRun{env: env, history: &msgcheck.MQTTHistory{ProducerExpiration: expiration}}
	env.Histories().MQTT = r.history
	r.tail.mqttRun = r
	clients := env.Settings().ClientsIn(mqttRoles...)
	rng := workload.Stream(clients[0].Pick, "mqtt", 0)
	r.partitions = pick[int32](rng, 0, 0, 2, 3)
	r.shares = rng.IntN(2) == 0
	if rng.IntN(3) == 0 {
		r.configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "mqtt.partition.by", Value: new("topic")}}
	}
	for _, client := range clients {
		if client.Role != RoleMQTTConsumer {
			r.clients = append(r.clients, newMQTTClient(r, client, r.shares))
		}
	}
	return r
}

// History implements mqttclient.Observer.
func (r *mqttRun) History() *msgcheck.MQTTHistory { return r.history }

// Stamp implements mqttclient.Observer.
func (r *mqttRun) Stamp() int64 {
	r.clock = max(r.clock+1, int64(r.env.World().Now()))
	return r.clock
}

// ClockError implements mqttclient.Observer.
func (r *mqttRun) ClockError(since int64) int64 {
	clocks := r.env.BrokerClockError(host.Time(since))
	return int64(clocks.Ahead + clocks.Behind + time.Millisecond)
}

// Identify implements mqttclient.Observer.
func (*mqttRun) Identify(payload []byte) (check.Value, bool) { return workload.ParseToken(payload) }

// Acknowledged implements mqttclient.Observer.
func (r *mqttRun) Acknowledged(m *mqttclient.Message) {
	if m.Value != 0 && !r.env.IsDurable(m.Value) {
		r.env.Fail(workload.OracleAcked, "%s on the MQTT topic %s was acknowledged but is not durable", m.Value, m.Topic)
	}
}

// Misbehaved implements mqttclient.Observer.
func (r *mqttRun) Misbehaved(format string, args ...any) {
	r.env.Fail(workload.OracleAnswer, format, args...)
}

func (r *mqttRun) setUp(a *workload.KafkaClient) bool {
	r.ready = r.ready || r.partitions == 0 || a.EnsureTopic(mqttTopic, r.partitions, r.configs...)
	return r.ready
}

func (r *mqttRun) Do(a *workload.KafkaClient, op *workload.Op) {
	if !r.setUp(a) {
		return
	}
	i := slices.IndexFunc(r.clients, func(k *mqttClient) bool { return k.client.ID == a.ID })
	if i < 0 {
		_ = r.tail.follow(a) // its next operation goes on from there
		return
	}
	k := r.clients[i]
	k.a = a
	k.rng = op.Choices()
	k.do(op)
}

// anyBroker returns the machine of a broker that may be down.
func (r *mqttRun) anyBroker(rng *rand.Rand) string {
	switch {
	case !r.env.IsCluster():
		return workload.NodeMachine
	case len(r.brokers) == 0 || rng.IntN(4) == 0:
		return pick(rng, r.env.Brokers()...)
	}
	return pick(rng, r.brokers...)
}

// mqttMessage returns a message with a new value.
func mqttMessage(a *workload.KafkaClient, topic string, qos byte, padding int) mqttclient.Message {
	value := a.NextValue()
	return mqttclient.Message{Topic: topic, QoS: qos, Value: value, Payload: workload.AppendToken(nil, value, padding)}
}

func retainedTopic(n int) string { return fmt.Sprint("state/", n) }
