package mqtt_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/messaging/mqtt"
	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// retainFor retains a message that expires after some seconds.
func (c *client) retainFor(seconds uint32, topic, payload string) {
	c.write(mqttconn.Publish{
		ID: 1, QoS: 1, Topic: topic, Payload: []byte(payload), Retain: true, Properties: mqttconn.Properties{Expiry: seconds},
	}.Encode(c.version))
	c.expect("PUBACK 1")
}

// storedRetained describes the records of the topic of retained messages, as a Kafka consumer gets them.
func (u *user) storedRetained() (records []string) {
	filter := batch.NewFilter(batch.DefaultUnpackLimit)
	for offset, end := int64(0), int64(1); offset < end; {
		part := kmsg.FetchRequestTopicPartition{FetchOffset: offset, PartitionMaxBytes: 1 << 20}
		got := u.kafka(&kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
			{Topic: mqtt.RetainedTopic, Partitions: []kmsg.FetchRequestTopicPartition{part}},
		}}).(*kmsg.FetchResponse).Topics[0].Partitions[0]
		if !assert.Zero(u.t, got.ErrorCode) {
			return nil
		}
		end = got.HighWatermark
		for rest := got.RecordBatches; len(rest) > 0; {
			b, err := batch.Parse(rest)
			if !assert.NoError(u.t, err) || !assert.NoError(u.t, filter.Open(b)) {
				return nil
			}
			for r := range filter.Records {
				records = append(records, fmt.Sprintf("%d %s value=%t", r.Offset, r.Key, !r.NullValue))
			}
			rest, offset = rest[len(b):], b.NextOffset()
		}
	}
	return records
}

func TestExpiredRetainedMessagesLeaveTheStoreOfAnIdleServer(t *testing.T) {
	const hour = 3600
	r := newRig(t, nil)
	r.do(func(u *user) {
		pub := u.connect(hello{})
		pub.store(retain, "soon", "replaced")
		pub.retainFor(2, "soon", "a")
		pub.retainFor(2, "renewed", "b")
		pub.retainFor(hour/4, "later", "c")
		pub.retainFor(24*hour, "lasting", "d")
		pub.store(retain, "renewed", "e")
		pub.disconnect()
		u.sleep(3 * time.Minute)
		assert.Equal(t, []string{"1 soon value=false", "3 later value=true", "4 lasting value=true", "5 renewed value=true"},
			u.storedRetained())
	})
	r.crash() // the new leader has to learn when the others expire
	r.do(func(u *user) {
		u.sleep(15 * time.Minute)
		assert.Equal(t, []string{"1 soon value=false", "3 later value=false", "4 lasting value=true", "5 renewed value=true"},
			u.storedRetained())

		u.configure(mqtt.RetainedTopic, "delete.retention.ms", "1000")
		u.sleep(time.Minute)
		assert.Equal(t, []string{"4 lasting value=true", "5 renewed value=true"}, u.storedRetained())
		sub := u.connect(hello{})
		sub.subscribe("#", 0)
		sub.expect("lasting=d q0 #0 retained", "renewed=e q0 #0 retained", "nothing")
	})
}
