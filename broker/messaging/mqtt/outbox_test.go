package mqtt_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/internal/window"
	"github.com/weirmq/weir/sim"
)

func stall(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// A restarted owner finds the batch sealed. While other partitions are still opening, requests see no topic.
func TestAnAppendedBatchIsStoredOnceAcrossARestart(t *testing.T) {
	r := newRig(t, nil)
	r.store.Latency = sim.Latency{Min: time.Millisecond, Max: 200 * time.Millisecond}
	r.traps[window.MQTTForwarded] = stall(time.Hour)
	r.do(func(u *user) {
		u.connect(reader).subscribe("a", 2)
		u.connect(device).publish(qos2, 7, "a", "x")
		u.sleep(time.Second)
	})
	for range 4 { // the partitions open in any order
		require.Empty(t, r.traps)
		r.traps[window.MQTTForwarded] = stall(time.Hour)
		r.crash()
		r.do(func(u *user) { u.sleep(time.Second) })
	}
	r.crash()
	r.do(func(u *user) {
		pub := u.resume(device)
		pub.publish(qos2|dup, 7, "a", "x")
		pub.expect("PUBREC 7")
		u.resume(reader).expect("a=x q2 #1 dup", "nothing")
	})
}

func TestTimestampLimitsDropNoMessage(t *testing.T) {
	for _, step := range []time.Duration{-2 * time.Hour, 2 * time.Hour} {
		r := newRig(t, nil)
		r.do(func(u *user) {
			u.kafka(&kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic: mqtt.MessageTopic, NumPartitions: 1, ReplicationFactor: 1,
				Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "message.timestamp.before.max.ms", Value: new("60000")}},
			}}})
			sub, pub := u.connect(hello{}), u.connect(device)
			sub.subscribe("a", 2)
			r.traps[window.MQTTDurable] = func() time.Duration { // the message has its timestamp by now
				r.server.SetWall(step)
				return 0
			}
			pub.publish(qos2|retain, 7, "a", "x")
			pub.expect("PUBREC 7")
			sub.expect("a=x q2 #1")
			sub.subscribe("a", 0)
			sub.expect("a=x q0 #0 retained")
		})
	}
}

// Its broker may have been fenced and the will published meanwhile, so a second Connect could publish it twice.
func TestAConnectWithAWillIsNotRepeated(t *testing.T) {
	const unanswered = 6 * time.Second // longer than one attempt
	r := newRig(t, nil)
	r.do(func(u *user) {
		r.traps[window.MQTTDecided] = stall(unanswered)
		sub := u.connect(reader)
		sub.subscribe("will", 1)
		mortal := hello{id: "mortal", will: "will"}
		r.traps[window.MQTTDecided] = stall(unanswered)
		u.open(mortal).expect("CONNACK server unavailable", "closed")
		sub.expect("nothing")
		u.connect(mortal).hangUp()
		sub.expect("will=gone q1 #1", "nothing")
	})
}

func TestALowerSizeLimitDropsNoMessage(t *testing.T) {
	r := newRig(t, nil)
	r.do(func(u *user) {
		sub, pub := u.connect(hello{}), u.connect(hello{id: device.id, expiry: device.expiry, will: "will"})
		sub.subscribe("#", 1)
		r.traps[window.MQTTDecided] = stall(time.Second) // the message has passed the check of its size by now
		pub.publish(qos2|retain, 7, "a", "x")
		u.sleep(100 * time.Millisecond)
		u.configure(mqtt.MessageTopic, "max.message.bytes", "70")
		u.configure(mqtt.RetainedTopic, "max.message.bytes", "70")
		pub.expect("PUBREC 7")
		pub.hangUp()
		sub.expect("a=x q1 #1", "will=gone q1 #2")
		sub.subscribe("#", 0)
		sub.expect("a=x q0 #0 retained", "will=gone q0 #0 retained")
	})
}
