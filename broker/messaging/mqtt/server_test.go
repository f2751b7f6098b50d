package mqtt_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

var (
	device = hello{id: "device", expiry: 3600}
	reader = hello{id: "reader", expiry: 3600}
)

func TestQoS2IsExactAcrossCrashes(t *testing.T) {
	r := newRig(t, nil)
	r.do(func(u *user) {
		sub, pub := u.connect(reader), u.connect(device)
		sub.subscribe("a/#", 2)
		pub.publish(qos2, 7, "a/1", "x")
		pub.publish(qos2, 8, "a/2", "y")
		pub.expect("PUBREC 7", "PUBREC 8")
		pub.ack(mqttconn.TypePubrel, 8)
		pub.expect("PUBCOMP 8")
		sub.expect("a/1=x q2 #1", "a/2=y q2 #2")
		sub.ack(mqttconn.TypePubrec, 1)
		sub.expect("PUBREL 1")
	})
	r.crash()
	r.do(func(u *user) {
		sub, pub := u.resume(reader), u.resume(device)
		pub.publish(qos2|dup, 7, "a/1", "x")
		pub.publish(qos2, 8, "a/3", "z")
		pub.expect("PUBREC 7", "PUBREC 8")
		sub.expect("PUBREL 1", "a/2=y q2 #2 dup", "a/3=z q2 #3", "nothing")
	})
}

func TestResumedSessionGetsWhatItMissed(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub, pub := u.connect(reader), u.connect(hello{})
		pub.store(0, "a", "before the subscription")
		sub.subscribe("a", 1)
		pub.store(0, "a", "1")
		pub.store(0, "a", "2")
		sub.expect("a=1 q1 #1", "a=2 q1 #2")
		sub.ack(mqttconn.TypePuback, 1)
		sub.disconnect()
		pub.publish(0, 0, "a", "QoS 0")
		pub.store(0, "b", "another topic")
		pub.store(0, "a", "3")
		sub = u.resume(hello{id: reader.id, expiry: 5, window: 1})
		sub.expect("a=2 q1 #2 dup", "nothing")
		sub.ack(mqttconn.TypePuback, 2)
		sub.expect("a=3 q1 #3")
		sub.hangUp()
		u.sleep(6 * time.Second)
		u.connect(reader).expect("nothing")
	})
}

func TestSlowSubscriberLosesNothing(t *testing.T) {
	const messages = 120 // three times what its queue holds
	newRig(t, nil).do(func(u *user) {
		slow, fast, pub := u.connect(hello{window: 2}), u.connect(hello{}), u.connect(hello{})
		slow.subscribe("a", 1)
		fast.subscribe("a", 0)
		for i := range messages {
			pub.store(0, "a", fmt.Sprintf("%-50000d", i))
			fast.expect(fmt.Sprintf("a=%d q0 #0", i))
		}
		u.sleep(10 * time.Second) // its queue is dropped
		for i := 0; i < messages && slow.expect(fmt.Sprintf("a=%d q1 #%d", i, i+1)); i++ {
			slow.ack(mqttconn.TypePuback, i+1)
		}
		pub.store(0, "a", "live")
		slow.expect(fmt.Sprintf("a=live q1 #%d", messages+1), "nothing")
	})
}

func TestAStalledSubscriberHoldsLittleMemory(t *testing.T) {
	r := newRig(t, func(c *node.Config) { c.Memory = 256 << 20 }) // a smaller node has no pool
	r.do(func(u *user) {
		u.connect(hello{window: 1}).subscribe("a", 1)
		pub := u.connect(hello{})
		for range 60 {
			pub.store(0, "a", strings.Repeat(" ", 100_000))
		}
		u.sleep(1100 * time.Millisecond) // for the gauge, but not until its queue is dropped
		const queued, cachedByLeader = 2 << 20, 1 << 20
		assert.InDelta(t, queued+cachedByLeader, r.node.Broker().Counters().ClientMemoryBytes.Load(), 1<<20)
	})
}

func TestRetainedMessagesLeaveMemoryWithTheLastConnection(t *testing.T) {
	r := newRig(t, func(c *node.Config) { c.Memory = 256 << 20 }) // a smaller node has no pool
	r.do(func(u *user) {
		used, payload := &r.node.Broker().Counters().ClientMemoryBytes, strings.Repeat("x", 100_000)
		pub := u.connect(hello{})
		pub.store(retain, "large", payload)
		pub.store(retain, "small", "kept")
		u.sleep(6 * time.Minute)
		assert.Greater(t, used.Load(), int64(len(payload)))
		pub.disconnect()
		u.sleep(6 * time.Minute)
		assert.Less(t, used.Load(), int64(len(payload)))
		sub := u.connect(hello{})
		sub.subscribe("small", 1)
		sub.expect("small=kept q1 #1 retained")
	})
}

func TestRetainedMessagesSurviveAndResume(t *testing.T) {
	r := newRig(t, nil)
	narrow := hello{id: reader.id, expiry: 3600, window: 1}
	r.do(func(u *user) {
		pub := u.connect(hello{})
		for _, m := range []string{"a/3=z", "a/1=old", "a/1=x", "a/2=y", "a/4=deleted", "a/4=", "b=other"} {
			topic, payload, _ := strings.Cut(m, "=")
			pub.store(retain, topic, payload)
		}
		sub := u.connect(narrow)
		sub.subscribe("a/+", 1)
		sub.expect("a/1=x q1 #1 retained", "nothing")
	})
	r.crash()
	r.do(func(u *user) {
		u.connect(hello{}).store(retain, "a/2", "new")
		u.resume(reader).expect("a/1=x q1 #1 retained dup", "a/3=z q1 #2 retained", "a/2=new q1 #3", "nothing")
	})
}

func TestAValueRetainedDuringASubscribeArrives(t *testing.T) {
	const latency = 200 * time.Millisecond
	r := newRig(t, nil)
	r.do(func(u *user) {
		u.connect(hello{}).store(retain, "a", "old")
		u.sleep(time.Minute) // until only the object store has it
	})
	r.store.Latency = sim.Latency{Min: latency, Max: latency}
	r.crash()
	r.do(func(u *user) {
		sub := u.connect(hello{})
		sub.requestSubscription("a", 0)
		u.sleep(latency / 4) // the broker is loading the retained messages
		// These stand for a publisher on another broker. One on this broker would wait for the same load.
		for _, topic := range []string{mqtt.RetainedTopic, mqtt.MessageTopic} {
			u.produce(topic, 0, batch.Record{Key: []byte("a"), Value: []byte("new")})
		}
		sub.expect("SUBACK granted QoS 0")
		var last string
		for packet := sub.next(); packet != "nothing" && packet != "closed"; packet = sub.next() {
			last = packet
		}
		assert.Equal(t, "a=new q0 #0", last)
	})
}

func TestWills(t *testing.T) {
	r := newRig(t, nil)
	r.do(func(u *user) {
		sub := u.connect(reader)
		sub.subscribe("will/+", 1)
		u.connect(hello{id: "polite", will: "will/polite"}).disconnect()
		lost := u.connect(hello{id: "lost", will: "will/lost"})
		lost.publish(qos1, 1, "will/lost", "last words")
		lost.expect("PUBACK 1")
		lost.hangUp()
		sub.expect("will/lost=last words q1 #1", "will/lost=gone q1 #2")
		old := u.connect(hello{id: "twice", will: "will/twice"})
		u.connect(hello{id: "twice", will: "will/crashed"}).store(0, "will/twice", "back")
		old.expect("DISCONNECT session taken over", "closed")
		sub.expect("will/twice=gone q1 #3", "will/twice=back q1 #4")
		for id := range 4 {
			sub.ack(mqttconn.TypePuback, id+1)
		}
		u.sleep(2 * time.Second) // for the acknowledgements to be saved
	})
	r.crash()
	r.do(func(u *user) {
		u.resume(reader).expect("will/crashed=gone q1 #1", "nothing")
		late := u.connect(hello{})
		late.subscribe("will/crashed", 0)
		late.expect("will/crashed=gone q0 #0 retained")
	})
}

func TestACorrectedClockDoesNotKeepASession(t *testing.T) {
	for name, restart := range map[string]bool{"the same process": false, "a restart": true} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, nil)
			kept, ended := hello{id: "kept", expiry: 300}, hello{id: "ended", expiry: 300}
			r.server.SetWall(24 * time.Hour)
			r.do(func(u *user) {
				u.sleep(5 * time.Second) // the step has ended the lease
				u.connect(kept).disconnect()
				u.connect(ended).disconnect()
				u.sleep(time.Second)
			})
			r.server.SetWall(0)
			if restart {
				r.crash()
			}
			r.do(func(u *user) {
				u.sleep(295 * time.Second)
				u.resume(kept).disconnect()
				u.sleep(2 * time.Minute)
				u.connect(ended)
				u.resume(kept)
			})
		})
	}
}

func TestBadInputEndsOnlyItsConnection(t *testing.T) {
	const v5 = mqttconn.V5
	cases := []struct {
		name   string
		packet []byte
		want   string
	}{
		{"the header of a PUBLISH of 256 MiB", longestPublishHeader(), "DISCONNECT packet too large"},
		{
			"an empty PUBLISH with QoS 3",
			mqttconn.Frame{Type: mqttconn.TypePublish, Flags: qos1 | qos2}.Encode(),
			"DISCONNECT malformed packet",
		},
		{"a PUBLISH to a wildcard", mqttconn.Publish{Topic: "#"}.Encode(v5), "DISCONNECT topic name invalid"},
		{
			"a PUBLISH to an undefined alias",
			mqttconn.Publish{Properties: mqttconn.Properties{Alias: 1}}.Encode(v5),
			"DISCONNECT protocol error",
		},
		{
			"a PUBLISH with an alias above the limit",
			mqttconn.Publish{Topic: "a", Properties: mqttconn.Properties{Alias: 65535}}.Encode(v5),
			"DISCONNECT topic alias invalid",
		},
		{
			"a SUBSCRIBE with a wildcard inside a level",
			mqttconn.Subscribe{ID: 1, Filter: "a#"}.Encode(v5),
			"DISCONNECT topic filter invalid",
		},
		{
			"a DISCONNECT that raises the session expiry from 0",
			disconnectPacket(sessionExpiryInterval.uint32(1)),
			"DISCONNECT protocol error",
		},
		{"an AUTH", authPacket(), "DISCONNECT protocol error"},
		{"a second CONNECT", mqttconn.Connect{Clean: true}.Encode(v5), "DISCONNECT protocol error"},
	}
	newRig(t, nil).do(func(u *user) {
		sub := u.connect(hello{})
		sub.subscribe("#", 0)
		for _, bad := range cases {
			c := u.connect(hello{})
			c.write(bad.packet)
			assert.True(t, c.expect(bad.want, "closed"), bad.name)
		}
		u.open(hello{id: strings.Repeat("x", 1025)}).expect("CONNACK client identifier not valid", "closed")
		u.open(hello{id: strings.Repeat("x", 65535)}).expect("CONNACK packet too large", "closed")
		u.dial(openAddr).expect("closed")
		u.connect(hello{}).store(0, "a", "fine")
		sub.expect("a=fine q0 #0")
	})
}

func TestEveryDeliveryIsAuthorized(t *testing.T) {
	newRig(t, func(c *node.Config) {
		c.Authorization = broker.Authorization{Enabled: true, SuperUsers: "User:ANONYMOUS"}
	}).do(func(u *user) {
		rule := func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, prefix string, p kmsg.ACLPermissionType) {
			u.kafka(&kmsg.CreateACLsRequest{Version: 1, Creations: []kmsg.CreateACLsRequestCreation{{
				Principal: "User:ann", Host: "*", Operation: op, ResourceType: kind, ResourceName: prefix,
				ResourcePatternType: kmsg.ACLResourcePatternTypePrefixed, PermissionType: p,
			}}})
		}
		rule(kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, "mqtt:ann", kmsg.ACLPermissionTypeAllow)
		rule(kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "mqtt:a/", kmsg.ACLPermissionTypeAllow)
		rule(kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "mqtt:a/secret", kmsg.ACLPermissionTypeDeny)
		rule(kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, "mqtt:a/ann", kmsg.ACLPermissionTypeAllow)
		u.open(hello{id: "ann", token: "invalid"}).expect("CONNACK bad user name or password")
		u.open(hello{id: "bob", token: "ann"}).expect("CONNACK not authorized")
		u.connect(hello{id: "ann", token: "ann", will: "a/forbidden"}).hangUp()
		ann, admin := u.connect(hello{id: "ann", token: "ann"}), u.connect(hello{})
		admin.store(retain, "a/secret", "retained")
		ann.requestSubscription("a/secret", 0)
		ann.expect("SUBACK not authorized")
		ann.subscribe("#", 0)
		for _, topic := range []string{"a/secret", "b", "a/open"} {
			admin.store(0, topic, "x")
		}
		ann.expect("a/open=x q0 #0")
		ann.publish(qos1, 1, "a/open", "denied")
		ann.expect("PUBACK 1 not authorized")
		ann.publish(0, 0, "a/open", "dropped")
		ann.publish(0, 0, "a/ann", "x")
		ann.expect("a/ann=x q0 #0")
		u.sleep(time.Minute)
		ann.expect("DISCONNECT maximum connect time")
	})
}

// produce appends one record over Kafka.
func (u *user) produce(topic string, partition int32, r batch.Record) {
	var w batch.Builder
	r.Timestamp = u.h.Wall().UnixMilli()
	w.Add(r)
	records, err := w.Append(nil)
	assert.NoError(u.t, err)
	response := u.kafka(&kmsg.ProduceRequest{Version: 7, Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: records}}},
	}})
	assert.Zero(u.t, response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestSessionFollowsItsTopic(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub := u.connect(reader)
		sub.subscribe("#", 2)
		u.produce(mqtt.MessageTopic, 0, batch.Record{Value: []byte("no key")})
		u.produce(mqtt.MessageTopic, 0, batch.Record{Key: []byte("a/+"), Value: []byte("no topic")})
		u.produce(mqtt.MessageTopic, 0, batch.Record{Key: []byte("a"), Value: []byte("Kafka"), Headers: []batch.Header{
			{Key: "weir.mqtt", Value: []byte{0xff}}, {Key: "binary", Value: []byte{0}},
		}})
		sub.expect("a=Kafka q1 #1")
		sub.ack(mqttconn.TypePuback, 1)

		u.kafka(&kmsg.CreatePartitionsRequest{TimeoutMillis: 5000, Topics: []kmsg.CreatePartitionsRequestTopic{
			{Topic: mqtt.MessageTopic, Count: 3},
		}})
		sub.expect("DISCONNECT administrative action")
		u.produce(mqtt.MessageTopic, 2, batch.Record{Key: []byte("b"), Value: []byte("new partition")})
		sub = u.resume(reader)
		sub.expect("b=new partition q1 #1")

		u.kafka(&kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: 5000, TopicNames: []string{mqtt.MessageTopic}})
		sub.expect("DISCONNECT administrative action")
		u.connect(hello{}).store(0, "c", "new topic")
		u.resume(reader).expect("c=new topic q1 #2", "nothing")
	})
}

func TestARepeatIsNoOtherMessageOfARecreatedRetainedTopic(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		u.connect(hello{}).store(retain, "mine", "x")
		sub := u.connect(reader)
		sub.subscribe("mine", 1)
		sub.expect("mine=x q1 #1 retained")
		u.kafka(&kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: 5000, TopicNames: []string{mqtt.RetainedTopic}})
		sub.expect("DISCONNECT administrative action")
		pub := u.connect(hello{})
		pub.store(retain, "other", "at the same offset")
		pub.store(0, "mine", "y")
		u.resume(reader).expect("mine=y q1 #2", "nothing")
	})
}

func TestSharedSubscriptionDeliversEachMessageToOneMember(t *testing.T) {
	const filter = "$share/workers/jobs/+"
	r := newRig(t, nil)
	r.do(func(u *user) {
		first, second, pub := u.connect(hello{window: 1}), u.connect(reader), u.connect(hello{})
		pub.store(retain, "jobs/0", "before the group")
		first.requestSubscription(filter, 2)
		first.expect("SUBACK granted QoS 1")
		pub.store(0, "other", "x")
		pub.store(0, "jobs/1", "a")
		first.expect("jobs/1=a q1 #1")
		second.subscribe(filter, 1)
		pub.store(0, "jobs/2", "b")
		second.expect("jobs/2=b q1 #1")
		second.ack(mqttconn.TypePuback, 1)
		second.expect("nothing", "nothing", "nothing") // the first member's lease is renewed
		first.hangUp()
		second.expect("jobs/1=a q1 #2")
		second.ack(mqttconn.TypePuback, 2)
		second.disconnect()
		u.sleep(10 * time.Minute)
		pub.store(0, "jobs/3", "offline")
	})
	r.crash()
	r.do(func(u *user) { u.resume(reader).expect("jobs/3=offline q1 #1", "nothing") })
}

func TestStalledSubscribersDoNotStopOthers(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		pub := u.connect(hello{})
		for i := range 12 { // together they queue more than the client memory
			topic := fmt.Sprint("stalled/", i)
			u.connect(hello{window: 1}).subscribe(topic, 1)
			for range 10 {
				pub.store(0, topic, strings.Repeat(" ", 200_000))
			}
		}
		sub := u.connect(hello{})
		sub.subscribe("a", 0)
		pub.store(0, "a", fmt.Sprintf("%-200000s", "large"))
		sub.expect("a=large q0 #0")
	})
}

func TestResumedSubscriberEndsOnTheRetainedValue(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub, pub := u.connect(reader), u.connect(device)
		sub.subscribe("status", 1)
		sub.disconnect()
		pub.publish(qos2|retain, 1, "status", "offline")
		pub.publish(retain, 0, "status", "online")
		pub.expect("PUBREC 1")
		pub.subscribe("status", 0)
		pub.expect("status=online q0 #0 retained")
		u.resume(reader).expect("status=offline q1 #1", "status=online q0 #0", "nothing")
	})
}

func (u *user) configure(topic, key, value string) {
	u.kafka(&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}})
}

func TestWhatTheTopicsWouldLoseIsRefused(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		pub, large := u.connect(device), strings.Repeat("x", 2000)
		u.configure(mqtt.RetainedTopic, "max.message.bytes", "1000")
		pub.publish(qos2|retain, 1, "a", large)
		pub.publish(qos1|retain, 2, "a", large)
		pub.publish(qos2, 3, "a", large)
		pub.expect("PUBREC 1 implementation specific error", "PUBACK 2 implementation specific error", "PUBREC 3")
		u.configure(mqtt.MessageTopic, "max.message.bytes", "1000")
		u.configure(mqtt.RetainedTopic, "cleanup.policy", "delete")
		pub.publish(qos2, 4, "a", large)
		pub.publish(qos1|retain, 5, "a", "small")
		pub.expect("PUBREC 4 implementation specific error", "PUBACK 5 implementation specific error")
	})
}
