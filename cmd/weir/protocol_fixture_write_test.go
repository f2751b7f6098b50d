//go:build integration && fixtures

package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
	pb "github.com/weirmq/weir/broker/messaging/rocketmqpb"
	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// TestWriteFixturesOfProtocols writes each protocol fixture that is missing, with its release's binary.
func TestWriteFixturesOfProtocols(t *testing.T) {
	binaries := map[release]string{}
	for _, f := range protocolFixtures() {
		if _, err := os.Stat(f.archive()); err == nil {
			t.Logf("%s is frozen", f.archive())
			continue
		}
		if binaries[f.release] == "" {
			binaries[f.release] = goBuild(t, f.source(t), "./cmd/weir")
		}
		released := binaries[f.release]
		t.Run(f.name(), func(t *testing.T) {
			t.Parallel()
			packArchive(t, f.write(t, released), f.archive())
		})
	}
}

// restartWithListeners restarts a server gracefully, which uploads everything, with a listener for each protocol.
func (d *deployment) restartWithListeners(r release, binary string) protocolClient {
	listeners := new(sync.Map)
	listen := func(name string) string {
		address, err := launch.FreeAddr()
		require.NoError(d.t, err)
		listeners.Store(name, address)
		return address
	}
	args := []string{
		"--sqs-listen", listen(sqsListener),
		"--amqp-listen", listen(amqpListener),
		"--mqtt-listen", listen(mqttListener),
		"--mqtt-listen", listen(tenantListener) + "?protocol=SASL_PLAINTEXT&mechanisms=PLAIN",
		"--rocketmq-listen", listen(rocketMQListener),
	}
	if r.hasDelivery() {
		args = append(args,
			"--amqp-management-listen", listen(managementListener),
			"--mns-listen", listen(mnsListener),
			"--remoting-listen", listen(remotingListener),
			"--drain-delay", "0",
		)
	}
	d.roll(binary, args...)
	return protocolClient{d.client(), listeners}
}

// write runs the released binary, and returns the directory with what it stored.
func (f protocolFixture) write(t *testing.T, released string) string {
	settings := map[string]string{"upload-age": "1h", "acls": "true", "acl-super-users": fixtureSuperUser}
	if f.diskless {
		settings["wal"], settings["diskless"] = walOfObjects, "true"
	}
	d := deploy(t, released, 1, settings)
	d.client().createTopic(fixtureTopic, fixturePartitions)
	state := protocolState{Rounds: map[string]*protocolRound{}}
	for _, round := range protocolRounds {
		c := d.restartWithListeners(f.release, released)
		state.Rounds[round] = c.writeRound(round)
		if f.hasDelivery() {
			c.writeDelivery(round, state.Rounds[round])
		}
		if f.hasSafeguards() {
			c.writeSafeguards(round)
		}
		if f.hasBudget() {
			c.weir("config", "alter", "--config", "weir.wal.budget=77")
		}
		c.Close()
	}
	state.Written = time.Now().UTC()
	if f.crashed {
		require.NoError(t, d.Kill(1))
	}
	d.down()
	data, err := json.MarshalIndent(state, "", "\t")
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(d.dir, featureStateFile), data, 0o644))
	f.requireWALContent(t, d.dir)
	if f.diskless {
		require.NoError(t, os.RemoveAll(nodeDir(d.dir, 1)))
	}
	return d.dir
}

// requireWALContent checks that a crashed fixture has the late records only in the WAL, and a clean one none.
func (f protocolFixture) requireWALContent(t *testing.T, dir string) {
	out, err := runWeir(append(f.fsckArgs(t, dir), "--json")...)
	require.NoError(t, err, out)
	var report fsck.Report
	require.NoError(t, json.Unmarshal([]byte(out), &report))
	onlyInWAL := map[string]int64{}
	for _, s := range report.Streams {
		onlyInWAL[s.Topic] += s.Owed
	}
	for _, topic := range []string{
		"late-jobs", "late-jobs.fifo", "late-direct", "late-orders", "mqtt", "mqtt.retained", "ns.late.mqtt.retained",
		"__mqtt_sessions", "__usage", "__consumer_offsets",
	} {
		assert.Contains(t, onlyInWAL, topic)
		assert.Equal(t, f.crashed, onlyInWAL[topic] > 0, "offsets only in the WAL, of %s: %v", topic, onlyInWAL)
	}
}

func (c protocolClient) writeRound(round string) *protocolRound {
	var r protocolRound
	r.SQSReceipt = c.writeQueue(round)
	c.writeExchanges(round)
	c.writeMQTTSession(round)
	c.publishMQTT(
		retainedMessage(round, "kept", "only"),
		retainedMessage(round, "replaced", "first"), retainedMessage(round, "replaced", "second"),
		retainedMessage(round, "deleted", "first"), retainedMessage(round, "deleted", ""),
	)
	r.RocketMQReceipt = c.writeRocketMQGroup(round)
	r.Streams = c.writeStreamsGroup(round)
	r.Usage = c.writeTenant(round)
	c.writeFIFOQueue(round) // last, because deduplication ids last only five minutes
	return &r
}

// writeQueue leaves a message in each state, and returns the receipt of one with a short lease.
func (c protocolClient) writeQueue(round string) (receipt string) {
	queue := round + "-jobs"
	c.sqs("CreateQueue", sqsParameters{"QueueName": queue, "Attributes": sqsParameters{"VisibilityTimeout": "77"}})
	lease := func(body string, d time.Duration) string {
		c.sqs("SendMessage", sqsParameters{"QueueUrl": queue, "MessageBody": body})
		return c.receiveSQS(queue, d, body+"#1")[0].ReceiptHandle
	}
	lease("long lease", 10*shortLease)
	c.deleteSQS(queue, lease("deleted", shortLease))
	lease("short lease", shortLease)
	receipt = lease("deleted after the upgrade", shortLease)
	c.sqs("SendMessage", sqsParameters{"QueueUrl": queue, "MessageBody": "delayed", "DelaySeconds": 900})
	c.sqs("SendMessage", sqsParameters{"QueueUrl": queue, "MessageBody": "waiting"})
	return receipt
}

func (c protocolClient) writeFIFOQueue(round string) {
	queue := round + "-jobs.fifo"
	c.sqs("CreateQueue", sqsParameters{"QueueName": queue, "Attributes": sqsParameters{"FifoQueue": "true"}})
	c.sendFIFO(queue, "deleted", "deleted")
	c.deleteSQS(queue, c.receiveSQS(queue, shortLease, "deleted#1")[0].ReceiptHandle)
	c.sendFIFO(queue, "first", "first")
	c.sendFIFO(queue, "second", "second")
}

func (c protocolClient) writeExchanges(round string) {
	k := c.dialAMQP()
	for kind, key := range map[string]string{"direct": "bound", "topic": "*.orders.#", "fanout": ""} {
		name := round + "-" + kind
		k.call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: name, Text: kind, Durable: true})
		k.call(amqpwire.Method{ID: amqpwire.QueueDeclare, Queue: name, Durable: true})
		k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: name, Exchange: name, Key: key})
	}
	direct, fanout, deleted := round+"-direct", round+"-fanout", round+"-deleted"
	k.call(amqpwire.Method{ID: amqpwire.ExchangeBind, Exchange: direct, Destination: fanout, Key: "forwarded"})
	k.call(amqpwire.Method{ID: amqpwire.QueueBind, Queue: direct, Exchange: direct, Key: "unbound"})
	k.call(amqpwire.Method{ID: amqpwire.QueueUnbind, Queue: direct, Exchange: direct, Key: "unbound"})
	k.call(amqpwire.Method{ID: amqpwire.ExchangeDeclare, Exchange: deleted, Text: "direct", Durable: true})
	k.call(amqpwire.Method{ID: amqpwire.ExchangeDelete, Exchange: deleted})
	k.publish(direct, "bound", "old")
	k.close()
}

func (c protocolClient) writeMQTTSession(round string) {
	k := c.dialMQTT(mqttListener, mqttconn.Connect{ClientID: round + "-device"})
	k.subscribe(round + "/session/+")
	c.publishMQTT(sessionMessage(round, "acknowledged"), sessionMessage(round, "unacknowledged"))
	k.accept(1)
	k.receive()
	k.disconnect()
	c.publishMQTT(sessionMessage(round, "offline 1"), sessionMessage(round, "offline 2"))
}

// writeRocketMQGroup leaves a message in each state, and returns the receipt of an invisible one.
func (c protocolClient) writeRocketMQGroup(round string) (receipt string) {
	c.createTopic(rocketMQTopic(round).Name, 1)
	send := func(body string) {
		c.rocketMQ("SendMessage", &pb.SendMessageRequest{Messages: []*pb.Message{{
			Topic: rocketMQTopic(round), Body: []byte(body),
			SystemProperties: &pb.SystemProperties{MessageId: body, Tag: "paid"},
		}}})
	}
	lease := func(body string) string {
		send(body)
		return c.receiveRocketMQ(round, body+"#1")[body+"#1"]
	}
	lease("short lease")
	c.ackRocketMQ(round, lease("acknowledged"))
	receipt = lease("acknowledged after the upgrade")
	send("waiting")
	return receipt
}

// writeStreamsGroup leaves a member that has all tasks, and a session that outlasts any test.
func (c protocolClient) writeStreamsGroup(round string) fixtureGroup {
	g := fixtureGroup{Name: round + "-streams", Type: "streams", Member: round + "-member"}
	g.Offset = fixtureGroups[round]
	settings := featureWriter{eventsClient: c.eventsClient}
	settings.configureGroup(g.Name, "streams.session.timeout.ms", "3600000")
	settings.configureGroup(g.Name, "streams.initial.rebalance.delay.ms", "0")
	_, err := kadm.NewClient(c.Client).FetchOffsets(c.ctx, g.Name) // waits for the coordinator
	require.NoError(c.t, err)
	join := streamsHeartbeat(g, []kmsg.TaskIDs{})
	join.RebalanceTimeoutMillis, join.ProcessID = int32(upgradeTimeout.Milliseconds()), new("process")
	join.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
		Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
			SubtopologyID: "0", SourceTopics: []string{fixtureTopic},
			StateChangelogTopics: []kmsg.TopicInfo{{Topic: g.Name + "-changelog"}},
		}},
	}
	resp := c.heartbeat(join)
	for g.Generation = resp.MemberEpoch; len(resp.ActiveTasks) == 0; g.Generation = resp.MemberEpoch {
		time.Sleep(fixturePoll)
		resp = c.heartbeat(streamsHeartbeat(g, []kmsg.TaskIDs{}))
	}
	require.Equal(c.t, streamsTasks(), resp.ActiveTasks)
	c.heartbeat(streamsHeartbeat(g, streamsTasks()))
	c.commitAsMember(g, g.Offset)
	return g
}

// writeTenant returns the usage that the tenant's client counted, once the server has stored it.
func (c protocolClient) writeTenant(round string) tenantUsage {
	user := round + "-user"
	c.weir("tenant", "create", round, "--max-partitions", "17", "--max-storage", "1GiB")
	c.weir("tenant", "add-user", round, user)
	password := []kadm.UpsertSCRAM{
		{User: user, Mechanism: kadm.ScramSha256, Iterations: admin.SCRAMIterations, Password: round + "-password"},
	}
	require.NoError(c.t, admin.AlterUser(c.ctx, kadm.NewClient(c.Client), user, nil, password))
	k := c.dialAsTenant(round)
	k.publish(tenantMessage(round))
	k.disconnect()
	stored := func() bool { return c.billed(round, time.Now().UTC()) == k.used }
	require.Eventually(c.t, stored, time.Minute, time.Second)
	return k.used
}
