package messaging

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/workload"
)

// Seconds that no clock fault makes pass.
const (
	longSessionExpiry = 30 * 24 * 60 * 60 // also that of MQTT 3.1.1
	longWillDelay     = longSessionExpiry / 2
)

// mqttClient is a client of the plan with its device.
type mqttClient struct {
	*mqttRun
	client *workload.Client
	device *mqttclient.Device
	// restless says that it may discard its session. The others keep theirs, so that they are owed every message.
	restless    bool
	offlineTill host.Time
	generation  int // of its client identifier

	// Of RoleMQTTRetainer.
	visitor *mqttclient.Device
	topic   int           // see retainedTopic
	latency time.Duration // of the last retained message

	// Of the operation under way.
	a   *workload.KafkaClient
	rng *rand.Rand
}

func newMQTTClient(r *mqttRun, client *workload.Client, shares bool) *mqttClient {
	rng := client.Choices()
	p := mqttclient.Profile{
		ID: fmt.Sprint("device-", client.ID), Version: pick(rng, mqttconn.V311, mqttconn.V5),
		Expiry: longSessionExpiry, Window: pick[uint16](rng, 0, 0, 2),
	}
	k := &mqttClient{mqttRun: r, client: client}
	switch {
	case client.Role == RoleMQTTRetainer:
		k.visitor = mqttclient.New(mqttclient.Profile{ID: fmt.Sprint("visitor-", client.ID), Version: p.Version}, r)
	case client.ID%3 == 0:
		p.Version = mqttconn.V311
		p.Filters = []mqttclient.Filter{{Pattern: "plant/#", QoS: 2}, {Pattern: "state/+", QoS: 1}}
	case client.ID%3 == 1:
		p.Version = mqttconn.V5
		p.Filters = []mqttclient.Filter{{Pattern: "+/a/#", QoS: 2}, {Pattern: "plant/+/heat", QoS: 1},
			{Pattern: "will/+", QoS: pick[byte](rng, 1, 2)}}
	default:
		k.restless, shares = true, false
		p.Expiry = pick[uint32](rng, 0, longSessionExpiry)
		p.Filters = []mqttclient.Filter{{Pattern: "#", QoS: 1}}
		if p.Version == mqttconn.V5 && rng.IntN(2) == 0 {
			p.Expiry = 2
		}
	}
	if shares && client.Role == RoleMQTTDevice {
		p.Filters = append(p.Filters, mqttclient.Filter{Pattern: sharedFilter, QoS: 1})
	}
	k.device = mqttclient.New(p, r)
	return k
}

func (k *mqttClient) oneIn(n int) bool { return k.rng.IntN(n) == 0 }

func (k *mqttClient) do(op *workload.Op) {
	if k.env.World().Now() < k.offlineTill {
		return
	}
	if op.Kind == OpMQTTTakeOver {
		k.connect()
	}
	for until := k.a.Host.Now() + op.Patience; !k.device.Connected() && !k.connect(); {
		if k.a.Host.Now() > until || k.env.ClientsFinished() || k.a.Host.Sleep(k.a.Scope, 2*workload.RedialPause) != nil {
			return
		}
	}
	d := k.device
	d.HoldsAcks = k.oneIn(3)
	switch op.Kind {
	case OpMQTTPublish:
		k.publish()
	case OpMQTTSubscribe:
		k.subscribe()
		if k.oneIn(2) { // without waiting for the SUBACK
			k.publish()
		}
	case OpMQTTLeave:
		k.leave()
	case OpMQTTRetain:
		k.retain()
	}
	d.Poll(op.Wait.Sub(0), nil)
}

// connect tries any broker, mostly with a will.
func (k *mqttClient) connect() bool {
	d := k.device
	var will *mqttclient.Will
	if !k.oneIn(3) {
		will = &mqttclient.Will{Message: mqttMessage(k.a, "will/"+d.ID, byte(k.rng.IntN(3)), 0)}
	}
	if will != nil && d.Version == mqttconn.V5 {
		will.Delay = pick[uint32](k.rng, 0, 0, 1, longWillDelay)
	}
	clean := k.restless && d.Version == mqttconn.V5 && k.oneIn(5)
	connected := d.Connect(k.a.Host, k.a.Scope, k.anyBroker(k.rng)+":"+mqttPort, clean, will)
	if connected && will != nil && k.oneIn(2) { // a birth message, which replaces the last will as the device's status
		d.Publish(mqttMessage(k.a, will.Topic, 1, 0))
	}
	if clean && !connected { // that CONNECT can still discard the session
		k.generation++
		p := d.Profile
		p.ID = fmt.Sprintf("device-%d.%d", k.client.ID, k.generation)
		k.device = mqttclient.New(p, k.mqttRun)
	}
	return connected
}

// publish sends a few messages at once, mostly with one topic and QoS, so that their order is defined.
func (k *mqttClient) publish() {
	var topic string
	var qos byte
	messages := 1 + k.rng.IntN(3)
	if k.oneIn(25) { // a pipeline that needs several batches in flight
		messages = 30
	}
	for i := range messages {
		if i == 0 || k.oneIn(4) {
			topic = pick(k.rng, "plant/a/heat", "plant/a/heat", "plant/a", "plant/b/heat", "jobs/new", "vault/a/key")
			qos = pick[byte](k.rng, 0, 1, 1, 2, 2)
		}
		k.device.Publish(mqttMessage(k.a, topic, qos, k.rng.IntN(200)))
	}
}

// subscribe repeats a subscription, or adds or removes one that overlaps the lasting ones.
func (k *mqttClient) subscribe() {
	extra := pick(k.rng, mqttclient.Filter{Pattern: "plant/a/+", QoS: 1}, mqttclient.Filter{Pattern: "vault/#"})
	if k.oneIn(4) && len(k.device.Filters) > 0 {
		k.device.Subscribe(pick(k.rng, k.device.Filters...), false)
	} else {
		k.device.Subscribe(extra, k.oneIn(2))
	}
}

// leave ends the connection in the middle of publishing, and may stay away for a while.
func (k *mqttClient) leave() {
	k.publish()
	k.device.Poll(workload.Between(k.rng, 50*time.Microsecond, 100*time.Millisecond), nil)
	if k.oneIn(3) {
		k.device.Disconnect(k.oneIn(3))
	}
	k.device.Drop()
	if k.oneIn(2) {
		k.offlineTill = k.env.World().Now().Add(workload.Between(k.rng, 100*time.Millisecond, 3*time.Second))
	}
}

// retain sets or clears a retained message while a new client subscribes to it. A plain message on the same topic then
// shows that the subscriber has all that it will get.
func (k *mqttClient) retain() {
	writer, visitor, h := k.device, k.visitor, k.a.Host
	if visitor == nil || !visitor.Connect(h, k.a.Scope, k.anyBroker(k.rng)+":"+mqttPort, true, nil) {
		return
	}
	defer visitor.Drop()
	if !writer.Idle() || k.oneIn(4) { // after a message that was sent twice, the topic's value stays open
		k.topic++
	}
	topic, qos := retainedTopic(k.topic), pick[byte](workload.Stream(uint64(k.topic), "mqtt", 0), 1, 1, 2)
	if k.oneIn(3) { // the value that is replaced comes from another publisher, and perhaps through another partition
		rival := mqttMessage(k.a, topic, 1, 0)
		rival.Retain = true
		visitor.Publish(rival)
		visitor.Poll(time.Second, visitor.Idle)
	}
	m := mqttclient.Message{Topic: topic, QoS: qos}
	if !k.oneIn(5) {
		m = mqttMessage(k.a, topic, qos, k.rng.IntN(200))
	}
	m.Retain = true
	began := h.Now()
	writer.Publish(m)
	writer.Poll(time.Duration(k.rng.Int64N(1+int64(k.latency)*5/4)), writer.Idle)
	visitor.Subscribe(mqttclient.Filter{Pattern: topic, QoS: 1}, false)
	writer.Poll(time.Second, writer.Idle)
	k.latency = h.Now().Sub(began)
	visitor.Poll(time.Second, visitor.Idle)
	marker, from := mqttMessage(k.a, topic, qos, 0), len(k.history.Deliveries)
	writer.Publish(marker)
	visitor.Poll(time.Second, func() bool {
		return slices.ContainsFunc(k.history.Deliveries[from:], func(d msgcheck.MQTTDelivery) bool {
			return d.Value == marker.Value && d.Connection == visitor.Connection()
		})
	})
}
