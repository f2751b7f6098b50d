package messaging

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/messaging/mqttclient"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
	"github.com/weirmq/weir/sim/messaging/msgcheck"
	"github.com/weirmq/weir/sim/workload"
)

const (
	// mqttDrainTime is how long sessions have for their messages after the faults. It exceeds the lease of a message of
	// a shared subscription.
	mqttDrainTime  = 45 * time.Second
	mqttFetchBytes = 256 << 10
	mqttPollTime   = 50 * time.Millisecond
)

// mqttConsumer reads the messages through the Kafka protocol.
type mqttConsumer struct {
	*mqttRun
	next    []int64 // by partition
	decoder *batch.Decoder
}

// mqttVisitor is shown a record with its partition and offset.
type mqttVisitor func(msgcheck.MQTTRecord, check.Partition, int64)

// refresh finds the brokers, and returns the number of partitions.
func (r *mqttRun) refresh(a *workload.KafkaClient) (int, error) {
	resp, err := a.Send(&kmsg.MetadataRequest{
		Version: 10, Topics: []kmsg.MetadataRequestTopic{{Topic: new(mqttTopic)}},
	})
	if err != nil {
		return 0, err
	}
	m := resp.(*kmsg.MetadataResponse)
	r.brokers = a.BrokersIn(m)
	return len(m.Topics[0].Partitions), nil
}

// read calls visit with each new record that has a value, up to the end of each partition.
func (k *mqttConsumer) read(a *workload.KafkaClient, visit mqttVisitor) error {
	partitions, err := k.refresh(a)
	if err != nil {
		return err
	}
	if partitions == 0 {
		return errors.New("the topic " + mqttTopic + " was not found")
	}
	k.next = append(k.next, make([]int64, max(0, partitions-len(k.next)))...)
	for index := range int32(len(k.next)) {
		for more := true; more; {
			from := k.next[index]
			got, err := a.Fetch(check.Partition{Topic: mqttTopic, Index: index}, from, mqttFetchBytes)
			if err != nil {
				return err
			}
			if err := k.scan(index, got.RecordBatches, visit); err != nil {
				k.env.Fail(workload.OracleAnswer, "fetch from %s/%d at offset %d: %w", mqttTopic, index, from, err)
			}
			more = k.next[index] < got.HighWatermark
			if got.ErrorCode != 0 || more && k.next[index] == from {
				return fmt.Errorf("the fetch from partition %d at offset %d got nothing: code %d", index, from, got.ErrorCode)
			}
		}
	}
	return nil
}

func (k *mqttConsumer) scan(index int32, data []byte, visit mqttVisitor) error {
	if k.decoder == nil {
		k.decoder = batch.NewDecoder(mqttFetchBytes)
	}
	for len(data) > 0 {
		b, err := batch.Parse(data)
		if err != nil {
			return err
		}
		if err := k.decoder.Open(b); err != nil {
			return err
		}
		for rec := (batch.Record{}); k.decoder.Next(&rec); {
			value, known := workload.ParseToken(rec.Value)
			if known && rec.Offset >= k.next[index] {
				visit(msgcheck.MQTTRecord{Value: value, Topic: string(rec.Key), At: k.Stamp()},
					check.Partition{Topic: mqttTopic, Index: index}, rec.Offset)
			}
		}
		if err := k.decoder.Err(); err != nil {
			return err
		}
		k.next[index], data = max(k.next[index], b.NextOffset()), data[b.Size():]
	}
	return nil
}

// follow adds new records to the history. MQTT's acknowledgements have no offsets, so it also tells the audits where
// messages are. A restore must return each of those that is anywhere in the bucket, so that leaves out the messages
// with a second copy: in the log, among the retained ones or in a session.
func (k *mqttConsumer) follow(a *workload.KafkaClient) error {
	return k.read(a, func(r msgcheck.MQTTRecord, p check.Partition, offset int64) {
		k.history.Tail = append(k.history.Tail, r)
		if slices.ContainsFunc(k.history.Publishes, func(m msgcheck.MQTTPublish) bool {
			sentOnce := m.QoS == 0 || m.QoS == 1 && m.Return != 0 && len(m.Connections) == 1
			return m.Value == r.Value && sentOnce && !m.Retain && !m.Will
		}) {
			k.env.Acknowledged(p, offset, r.Value)
		}
	})
}

// eventually is Env.Eventually for a client that knows the live brokers.
func (r *mqttRun) eventually(what string, attempt func(*workload.KafkaClient, *rand.Rand) error) error {
	rng := workload.Stream(r.env.Seed(), "mqtt check", int32(len(r.history.Connections)))
	return r.env.Eventually(what, func(a *workload.KafkaClient) error {
		if _, err := r.refresh(a); err != nil {
			return err
		}
		if !r.setUp(a) {
			return errors.New("the topic " + mqttTopic + " was not created")
		}
		return attempt(a, rng)
	})
}

// persistent returns the devices whose sessions outlive their connections.
func (r *mqttRun) persistent() (devices []*mqttclient.Device) {
	for _, k := range r.clients {
		k.device.HoldsAcks = false
		if k.device.Expiry > 0 {
			devices = append(devices, k.device)
		}
	}
	return devices
}

// Settle ends all connections, and requires that the unfinished messages, some new ones and the wills are published.
func (r *mqttRun) Settle() error {
	if err := r.env.World().Do(r.env.World().Machine(workload.CoreClients), func(host.Host, *host.Scope) error {
		for _, k := range r.clients {
			k.device.Drop()
		}
		return nil
	}); err != nil {
		return err
	}
	for _, d := range r.persistent() {
		if err := r.eventually("finish the messages of "+d.ID, func(a *workload.KafkaClient, rng *rand.Rand) error {
			d.Connect(a.Host, a.Scope, r.anyBroker(rng)+":"+mqttPort, false, nil)
			defer d.Disconnect(false)
			d.Publish(mqttMessage(a, "plant/a/heat", 2, 0))
			d.Publish(mqttMessage(a, "jobs/last", 1, 0))
			d.Poll(mqttclient.Patience, d.Idle)
			if !d.Idle() {
				return errors.New("it was not accepted, or a request got no response")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	if err := r.eventually("visit a shared subscription", r.visitShare); err != nil {
		return err
	}
	if err := r.eventually("replace a retained message", r.retainInTurn); err != nil {
		return err
	}
	if err := r.eventually("catch up a slow subscriber", r.catchUpSlowSubscriber); err != nil {
		return err
	}
	if err := r.eventually("disconnect with a will", r.disconnectInOrder); err != nil {
		return err
	}
	return r.env.Eventually("publish the wills", func(a *workload.KafkaClient) error {
		if err := r.tail.follow(a); err != nil || !r.history.AwaitsWill() {
			return err
		}
		return errors.Join(errors.New("a connection has ended without DISCONNECT, and its will is not in the log"),
			a.Host.Sleep(a.Scope, time.Second))
	})
}

func (r *mqttRun) newBystander(filters ...mqttclient.Filter) *mqttclient.Device {
	r.bystanders++
	return mqttclient.New(
		mqttclient.Profile{ID: fmt.Sprint("bystander-", r.bystanders), Version: mqttconn.V5, Filters: filters}, r)
}

// visitShare joins and leaves the shared subscription while its members are offline, who are still owed its messages.
func (r *mqttRun) visitShare(a *workload.KafkaClient, rng *rand.Rand) error {
	if !r.shares {
		return nil
	}
	writer, visitor := r.newBystander(), r.newBystander(mqttclient.Filter{Pattern: sharedFilter, QoS: 1})
	for _, d := range []*mqttclient.Device{writer, visitor} {
		defer d.Disconnect(false)
		if d.Connect(a.Host, a.Scope, r.anyBroker(rng)+":"+mqttPort, true, nil) && d == writer {
			d.Publish(mqttMessage(a, "jobs/unattended", 1, 0))
		}
		d.Poll(mqttclient.Patience, d.Idle)
		if !d.Idle() {
			return fmt.Errorf("%s was not accepted", d.ID)
		}
	}
	return nil
}

// retainInTurn has several clients replace one retained message while a subscriber is offline, who then reads their
// partitions in any order. A plain message tells the checker when that subscriber must have the last value.
func (r *mqttRun) retainInTurn(a *workload.KafkaClient, rng *rand.Rand) error {
	const writers = 3
	topic := fmt.Sprint("turn/", r.bystanders)
	reader := r.newBystander(mqttclient.Filter{Pattern: topic, QoS: 1})
	reader.Expiry = 3600
	defer reader.Disconnect(false)
	connect := func(d *mqttclient.Device) bool {
		d.Connect(a.Host, a.Scope, r.anyBroker(rng)+":"+mqttPort, false, nil)
		d.Poll(mqttclient.Patience, d.Idle)
		return d.Idle()
	}
	var owed []check.Value
	var latest check.Value
	reader.OnMessage = func(m *mqttclient.Message) { latest, _ = workload.ParseToken(m.Payload) }
	publish := func(retain bool) bool {
		writer, m := r.newBystander(), mqttMessage(a, topic, 1, 0)
		defer writer.Disconnect(false)
		if !connect(writer) {
			return false
		}
		m.Retain = retain
		owed = append(owed, m.Value)
		writer.Publish(m)
		writer.Poll(mqttclient.Patience, writer.Idle)
		return writer.Idle()
	}
	receive := func() bool {
		arrived := func() bool {
			return !slices.ContainsFunc(owed, func(v check.Value) bool { return !r.delivered(reader, v) })
		}
		reader.Poll(mqttclient.Patience, func() bool { return arrived() && latest == owed[len(owed)-1] })
		return arrived()
	}
	served := connect(reader) && reader.Disconnect(false)
	for range writers {
		served = served && publish(true)
	}
	if served && connect(reader) && receive() && publish(false) && receive() {
		return nil
	}
	return fmt.Errorf("%s did not get all of %v", reader.ID, owed)
}

// delivered reports whether a device's current connection got a message.
func (r *mqttRun) delivered(to *mqttclient.Device, value check.Value) bool {
	return slices.ContainsFunc(r.history.Deliveries, func(d msgcheck.MQTTDelivery) bool {
		return d.Value == value && d.Connection == to.Connection()
	})
}

// catchUpSlowSubscriber fills a subscriber's window for seconds. Its acknowledgements alone must then bring the rest.
func (r *mqttRun) catchUpSlowSubscriber(a *workload.KafkaClient, rng *rand.Rand) error {
	const topic, window, messages, heldFor = "slow/device", 2, 5, 6 * time.Second
	slow, writer := r.newBystander(mqttclient.Filter{Pattern: topic, QoS: 1}), r.newBystander()
	slow.Window, slow.HoldsAcks = window, true
	for _, d := range []*mqttclient.Device{slow, writer} {
		defer d.Drop()
		d.Connect(a.Host, a.Scope, r.anyBroker(rng)+":"+mqttPort, true, nil)
		d.Poll(mqttclient.Patience, d.Idle)
		if !d.Idle() {
			return fmt.Errorf("%s was not accepted", d.ID)
		}
	}
	var last mqttclient.Message
	for range messages {
		last = mqttMessage(a, topic, 1, 0)
		writer.Publish(last)
	}
	writer.Poll(mqttclient.Patience, writer.Idle)
	for until := a.Host.Now().Add(heldFor); a.Host.Now() < until && slow.Connected(); {
		slow.Poll(100*time.Millisecond, nil)
	}
	caughtUp := func() bool { return r.delivered(slow, last.Value) }
	slow.HoldsAcks = false
	slow.Listen(mqttclient.Patience, caughtUp)
	if !caughtUp() {
		return fmt.Errorf("%s has acknowledged its window, and did not get %s", slow.ID, last.Value)
	}
	return nil
}

// disconnectInOrder discards a will where the broker has no excuse for publishing it: the broker closes the connection,
// accepts the client's next one at once, and neither restarts nor is fenced meanwhile.
func (r *mqttRun) disconnectInOrder(a *workload.KafkaClient, rng *rand.Rand) error {
	d, machine := r.newBystander(), r.anyBroker(rng)
	before := r.brokerLives(machine)
	will := &mqttclient.Will{Message: mqttMessage(a, "will/"+d.ID, 1, 0)}
	if !d.Connect(a.Host, a.Scope, machine+":"+mqttPort, true, will) {
		return errors.New("the client was not accepted")
	}
	index, began := d.Connection(), a.Host.Now()
	returned := d.Disconnect(false) && d.Connect(a.Host, a.Scope, machine+":"+mqttPort, true, nil)
	d.Drop()
	r.history.Connections[index].Undisturbed = returned && a.Host.Now().Sub(began) < 2*time.Second &&
		slices.Equal(before, r.brokerLives(machine))
	return nil
}

// brokerLives changes when a machine restarts or any broker is fenced.
func (r *mqttRun) brokerLives(machine string) []int64 {
	lives := []int64{int64(r.env.World().Machine(machine).Incarnation())}
	r.env.ViewMetadata(func(s *metadata.State) {
		for _, b := range s.Brokers() {
			if b.Live {
				lives = append(lives, b.Epoch)
			}
		}
	})
	return lives
}

// ReadBack resumes every session, has a new client fetch the retained messages, and reads the whole log.
func (r *mqttRun) ReadBack() error {
	if err := r.eventually("drain the MQTT sessions", r.drain); err != nil {
		return err
	}
	return r.env.Eventually("read "+mqttTopic, func(a *workload.KafkaClient) error {
		var log []msgcheck.MQTTRecord
		reader := mqttConsumer{mqttRun: r, decoder: r.tail.decoder}
		err := reader.read(a, func(rec msgcheck.MQTTRecord, _ check.Partition, _ int64) { log = append(log, rec) })
		if err == nil {
			r.history.Logs = append(r.history.Logs, log)
		}
		return err
	})
}

// drain connects all sessions at once, because any of them may get a shared subscription's messages. It ends when they
// have what the checker requires, or have had their time.
func (r *mqttRun) drain(a *workload.KafkaClient, rng *rand.Rand) error {
	devices := append(r.persistent(), r.newBystander(mqttclient.Filter{Pattern: "state/#", QoS: 1}))
	var connections []int
	defer func() {
		for _, d := range devices {
			d.Disconnect(false)
		}
	}()
	for _, d := range devices {
		for attempt := 0; !d.Connect(a.Host, a.Scope, r.anyBroker(rng)+":"+mqttPort, false, nil); attempt++ {
			if attempt == 2 {
				return fmt.Errorf("%s was not accepted", d.ID)
			}
		}
		connections = append(connections, d.Connection())
	}
	markDrained := func(at int64) {
		for _, i := range connections {
			r.history.Connections[i].Drained = at
		}
	}
	for until := a.Host.Now().Add(mqttDrainTime); ; {
		for _, d := range devices {
			d.Poll(mqttPollTime, nil)
		}
		if slices.ContainsFunc(devices, func(d *mqttclient.Device) bool { return !d.Connected() }) {
			return errors.New("a connection has ended")
		}
		idle := !slices.ContainsFunc(devices, func(d *mqttclient.Device) bool { return !d.Idle() })
		markDrained(r.Stamp())
		if idle && (!r.history.Undelivered() || a.Host.Now() > until) {
			return nil
		}
		markDrained(0)
		if a.Host.Now() > until {
			return errors.New("a SUBSCRIBE got no response")
		}
	}
}
