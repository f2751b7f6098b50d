package mqtt_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

func smallNode(c *node.Config) { c.Memory = 256 << 20 } // a smaller one has no pool

// pour publishes to numbered topics, in batches of a hundred.
func (c *client) pour(flags byte, prefix string, count int, payload string) {
	for i := range count {
		if i%100 == 99 {
			c.store(flags, fmt.Sprint(prefix, i), payload)
		} else {
			c.publish(flags, 0, fmt.Sprint(prefix, i), payload)
		}
	}
}

// bytesRead returns how much the broker has read of all logs.
func (r *rig) bytesRead() (total uint64) {
	for _, partition := range r.node.Broker().Traffic() {
		total += partition.Out
	}
	return total
}

func TestTheTrafficOfOthersIsReadOnceForAllSubscribers(t *testing.T) {
	const messages, size = 5000, 1000
	for _, prefix := range []string{"", "$share/g/"} {
		r := newRig(t, smallNode)
		r.do(func(u *user) {
			device := func(i int) hello { return hello{id: fmt.Sprint(i), expiry: 3600} }
			for i := range 30 {
				c := u.connect(device(i))
				c.subscribe(fmt.Sprintf("%s+/%d/cmd", prefix, i), 1)
				c.disconnect()
			}
			u.sleep(10 * time.Second) // for the tail to end
			pub := u.connect(hello{})
			pub.pour(0, "telemetry/", messages, strings.Repeat("x", size))
			for i := range 30 {
				pub.store(0, fmt.Sprintf("dev/%d/cmd", i), "go")
				u.resume(device(i)).expect(fmt.Sprintf("dev/%d/cmd=go q1 #1", i))
			}
			assert.InEpsilon(t, messages*size, r.bytesRead(), 0.2)
			pub.pour(0, "telemetry/", messages, strings.Repeat("x", size))
			assert.InEpsilon(t, 2*messages*size, r.bytesRead(), 0.2)
		})
	}
}

func TestRetainedBodiesNeedNotFitInMemory(t *testing.T) {
	const messages, size = 1000, 10_000
	r := newRig(t, smallNode)
	r.do(func(u *user) {
		u.connect(hello{}).pour(retain, "doc/", messages, strings.Repeat(" ", size))
		u.sleep(30 * time.Second)
		assert.Less(t, r.node.Broker().Counters().ClientMemoryBytes.Load(), int64(messages*size/4))
		sub, seen := u.connect(hello{}), map[string]int{}
		sub.subscribe("doc/+", 0)
		for range messages {
			seen[sub.next()]++
		}
		for i := range messages {
			assert.Equal(t, 1, seen[fmt.Sprintf("doc/%d= q0 #0 retained", i)], i)
		}
		sub.expect("nothing")
	})
}

func TestAFewRetainedMessagesAreReadWithoutThoseOfOthers(t *testing.T) {
	const size = 10_000
	r := newRig(t, smallNode)
	r.do(func(u *user) {
		c, payload := u.connect(hello{}), strings.Repeat(" ", size)
		c.store(retain, "fleet/a/mine", payload)
		c.store(retain, "fleet/b/mine", payload)
		c.pour(retain, "fleet/a/", 600, payload) // these push the two out of memory
		u.sleep(2 * time.Minute)
		before := r.bytesRead()
		c.subscribe("fleet/+/mine", 0)
		c.expect("fleet/b/mine= q0 #0 retained", "fleet/a/mine= q0 #0 retained", "nothing")
		assert.InDelta(t, 2*size, r.bytesRead()-before, size)
	})
}

func TestTheHeavyClientIsRefusedAndNotItsNeighbour(t *testing.T) {
	long := strings.Repeat("x", 60_000)
	newRig(t, smallNode).do(func(u *user) {
		heavy, response := u.connect(hello{id: "heavy", token: "retainer"}), "PUBACK 1"
		for i := 0; response == "PUBACK 1" && i < 1000; i++ {
			heavy.publish(qos1|retain, 1, fmt.Sprint(i, long), "x")
			response = heavy.next()
		}
		assert.Equal(t, "PUBACK 1 quota exceeded", response)
		heavy.store(retain, "0"+long, "replaced")
		renamed := u.connect(hello{id: "renamed", token: "retainer"})
		renamed.publish(qos1|retain, 1, "more"+long, "x")
		renamed.expect("PUBACK 1 quota exceeded")
		u.connect(hello{id: "light", will: "status"}).store(retain, long, "x")

		response = "SUBACK granted QoS 1"
		for i := 0; response == "SUBACK granted QoS 1" && i < 1000; i++ {
			c := u.connect(hello{id: fmt.Sprint(i), token: "heavy", expiry: 3600})
			c.requestSubscription(long, 1)
			response = c.next()
			c.hangUp()
		}
		assert.Equal(t, "DISCONNECT quota exceeded", response)
		u.connect(hello{id: "light", token: "light", expiry: 3600}).subscribe(long, 1)
		u.connect(hello{id: "small", token: "heavy", expiry: 3600}).subscribe("a", 1)
	})
}

func TestAConnectionKeepsReadingWhileWritesArePending(t *testing.T) {
	newRig(t, func(c *node.Config) { c.ObjectWAL = true }).do(func(u *user) {
		c, began := u.connect(reader), u.h.Now()
		for i := range 200 {
			c.publish(retain, 0, fmt.Sprint("state/", i), "x")
			c.requestSubscription(fmt.Sprint("set/", i), 1)
		}
		c.write(mqttconn.Pingreq())
		c.expect("PINGRESP")
		c.expect(slices.Repeat([]string{"SUBACK granted QoS 1"}, 200)...)
		assert.Less(t, u.h.Now().Sub(began), 2*time.Second, "of virtual time")

		c.subscribe("sensor/#", 0)
		for range 3 {
			sensor := u.connect(hello{id: "sensor", will: "sensor/will"})
			sensor.publish(retain, 0, "sensor/status", "up")
			sensor.requestSubscription("sensor/status", 0)
			sensor.publish(0, 0, "sensor/reading", "1")
			sensor.write(mqttconn.Disconnect())
		}
		c.expect(slices.Repeat([]string{"sensor/status=up q0 #0", "sensor/reading=1 q0 #0"}, 3)...)
		c.expect("nothing")
	})
}

func (u *user) partitionMessages() {
	u.kafka(&kmsg.CreateTopicsRequest{Version: 2, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{
		{Topic: mqtt.MessageTopic, NumPartitions: 4, ReplicationFactor: 1},
	}})
}

func TestAStoredValueDoesNotOvertakeItsPublishersMessages(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		u.partitionMessages()
		sub := u.connect(reader)
		sub.subscribe("a", 1)
		for round := range 8 {
			sub.disconnect()
			first := u.connect(hello{id: fmt.Sprint(round)})
			first.store(retain, "a", "old")
			first.store(0, "a", "plain")
			last := u.connect(hello{id: fmt.Sprint(round + 1)})
			last.store(retain, "a", "1")
			last.store(retain, "a", "2")
			sub = u.resume(reader)
			var got string
			for packet := sub.next(); strings.HasPrefix(packet, "a="); packet = sub.next() {
				got += packet[2:3]
				id, _ := strconv.Atoi(strings.Fields(packet)[2][1:])
				sub.ack(mqttconn.TypePuback, id)
			}
			assert.Contains(t, []string{"op12", "12op2"}, got)
		}
	})
}

func TestDeletionsTakeNoRoomFromRetainedMessages(t *testing.T) {
	long := strings.Repeat("x", 60_000)
	newRig(t, smallNode).do(func(u *user) {
		u.partitionMessages()
		c := u.connect(hello{id: "a"})
		for i := range 300 {
			c.store(retain, fmt.Sprint(i, long), "")
		}
		c.publish(qos1|retain, 1, long, "x")
		c.expect("PUBACK 1")
	})
}

func TestPipelinedPacketsTakeEffectInOrder(t *testing.T) {
	newRig(t, func(c *node.Config) { c.ObjectWAL = true }).do(func(u *user) {
		sub, c := u.connect(hello{}), u.connect(hello{})
		sub.subscribe("a", 0)
		c.publish(qos2, 7, "a", "one")
		c.expect("PUBREC 7")
		began := u.h.Now()
		for i := range 100 {
			c.requestSubscription(fmt.Sprint("$share/g/", i), 1)
		}
		c.publish(qos2, 7, "a", "one")
		c.ack(mqttconn.TypePubrel, 7)
		c.requestSubscription("b", 0)
		c.publish(retain, 0, "b", "1")
		c.publish(retain, 0, "b", "2")
		c.requestSubscription("b/#", 0)
		packet := c.next()
		for !strings.HasPrefix(packet, "b=") && packet != "nothing" {
			packet = c.next()
		}
		assert.Equal(t, "b=1 q0 #0", packet)
		assert.Less(t, u.h.Now().Sub(began), 3*time.Second, "of virtual time")
		c.publish(qos2, 7, "a", "two")
		sub.expect("a=one q0 #0", "a=two q0 #0", "nothing")
	})
}

func TestARepeatedSubscriptionStillLearnsOfADeletion(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		u.partitionMessages()
		sub := u.connect(reader)
		sub.subscribe("a", 0)
		const publishers = 8
		for round := range 4 {
			sub.disconnect()
			for i := range publishers {
				u.connect(hello{id: fmt.Sprint(i)}).store(retain, "a", "old")
			}
			u.connect(hello{id: fmt.Sprint(round)}).store(retain, "a", "")
			sub = u.resume(reader)
			var has string
			for range publishers + 1 {
				has = sub.next()
			}
			sub.subscribe("a", 0)
			for packet := sub.next(); strings.HasPrefix(packet, "a="); packet = sub.next() {
				has = packet
			}
			assert.Contains(t, has, "a= q0")
		}
	})
}

func TestASubscriberEndsWithTheStoredValueOfManyPublishers(t *testing.T) {
	for _, last := range []string{"last", ""} {
		newRig(t, nil).do(func(u *user) {
			u.partitionMessages()
			sub := u.connect(reader)
			sub.subscribe("a", 0)
			for round := range 4 {
				sub.disconnect()
				for i := range 8 {
					u.connect(hello{id: fmt.Sprint(i)}).store(retain, "a", "old")
				}
				u.connect(hello{id: fmt.Sprint(round)}).store(retain, "a", last)
				sub = u.resume(reader)
				var has string
				for packet := sub.next(); strings.HasPrefix(packet, "a="); packet = sub.next() {
					has = packet
				}
				assert.Contains(t, has, "a="+last+" q0")
			}
		})
	}
}

func TestASessionEndsWithAMessageThatItHasNotRead(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub := u.connect(reader)
		sub.subscribe("a", 1)
		sub.disconnect()
		u.connect(hello{}).store(0, "a", "deleted")
		u.kafka(&kmsg.DeleteRecordsRequest{TimeoutMillis: 5000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: mqtt.MessageTopic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}},
		}})
		sub = u.connect(hello{id: reader.id, expiry: 3600, will: "will"})
		sub.subscribe("will", 1)
		sub.store(0, "a", "not subscribed")
		sub.expect("nothing")
		sub.disconnect()
		u.resume(reader)
	})
}

func TestASharedSubscriptionEndsWithItsLastMember(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		const filter = "$share/g/door"
		old, pub, visitor := u.connect(reader), u.connect(hello{}), u.connect(hello{})
		old.subscribe(filter, 0)
		old.disconnect()
		pub.store(0, "door", "owed")
		visitor.subscribe(filter, 0)
		visitor.expect("door=owed q0 #0")
		visitor.disconnect()

		u.connect(hello{id: reader.id, clean: true})
		pub.store(0, "door", "stale")
		visitor = u.connect(hello{})
		visitor.subscribe(filter, 0)
		pub.store(0, "door", "fresh")
		visitor.expect("door=fresh q0 #0", "nothing")
	})
}

func TestABegunDeliveryIsCompletedAfterAnUnsubscribe(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub := u.connect(reader)
		sub.store(retain, "a", "x")
		sub.subscribe("a", 1)
		sub.expect("a=x q1 #1 retained")
		sub.write(mqttconn.Unsubscribe{ID: 2, Filter: "a"}.Encode(sub.version))
		sub.expect("UNSUBACK success")
		u.resume(reader).expect("a=x q1 #1 retained dup")
	})
}

func TestABridgeGetsRetainFlagsAndNotItsOwnMessages(t *testing.T) {
	for _, version := range []mqttconn.Version{mqttconn.V311, mqttconn.V31} {
		newRig(t, nil).do(func(u *user) {
			const state = "$SYS/broker/connection/edge/state"
			other, bridge := u.connect(hello{}), u.dial(openAddr)
			other.subscribe(state, 0)
			bridge.version = version
			will := &mqttconn.Will{Topic: state, Payload: []byte("0"), QoS: 1, Retain: true}
			bridge.write(mqttconn.Connect{ClientID: "edge", Bridge: true, Will: will}.Encode(version))
			bridge.requestSubscription("#", 0)
			bridge.expect("CONNACK success", "SUBACK granted QoS 0")
			bridge.store(0, "$SYS/forbidden", "x")
			bridge.store(0, "up", "x")
			other.store(retain, "down", "x")
			bridge.expect("down=x q0 #0 retained")
			bridge.hangUp()
			other.expect(state + "=0 q0 #0")
		})
	}
}

func TestStatisticsAreRetainedAndSentWhenTheyChange(t *testing.T) {
	newRig(t, nil).do(func(u *user) {
		sub := u.connect(hello{})
		sub.subscribe("#", 0)
		sub.subscribe("$SYS/+/clients/connected", 1)
		sub.expect("$SYS/broker/clients/connected=1 q0 #0 retained", "nothing")
		u.connect(hello{})
		sub.expect("$SYS/broker/clients/connected=2 q0 #0")
		u.connect(reader).disconnect()
		u.sleep(2 * time.Second)
		sub.subscribe("$SYS/broker/clients/total", 0)
		sub.expect("$SYS/broker/clients/total=3 q0 #0 retained")
		sub.subscribe("$SYS/broker/load/connections/15min", 0)
		sub.expect("$SYS/broker/load/connections/15min=0.20 q0 #0 retained")
	})
}

func TestAnIdleSharedSubscriptionWritesRarelyAndLasts(t *testing.T) {
	r := newRig(t, nil)
	r.do(func(u *user) {
		member := u.connect(reader)
		member.subscribe("$share/g/door", 0)
		u.sleep(3 * time.Minute)
		before := r.w.StoreCounts().Puts
		u.sleep(2 * time.Minute)
		assert.Less(t, r.w.StoreCounts().Puts-before, uint64(6), "merges and snapshots, but no upload every ten seconds")
		u.sleep(10 * time.Minute) // beyond the first renewal
		member.disconnect()
		u.connect(hello{}).store(0, "door", "owed")
		u.resume(reader).expect("door=owed q0 #0")
	})
}
