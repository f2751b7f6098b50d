package amqp_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/broker/messaging/amqpwire"
)

func TestABurstOfAMQPAcksSettlesOnlyWhatItNames(t *testing.T) {
	ack := func(tag uint64) amqpMethod { return amqpMethod{ID: amqpwire.BasicAck, Tag: tag} }
	for _, test := range []struct {
		name  string
		burst []amqpMethod
		left  []string
	}{
		{"a gap", []amqpMethod{ack(1), ack(2), ack(4)}, []string{"3"}},
		{"a requeue", []amqpMethod{ack(1), {ID: amqpwire.BasicReject, Tag: 2, Requeue: true}, ack(3)}, []string{"2", "4"}},
		{"multiple", []amqpMethod{ack(2), {ID: amqpwire.BasicAck, Tag: 3, Multiple: true}}, []string{"4"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
				k.Declare("work", "")
				k.Fill("work", "1", "2", "3", "4")
				for range 4 {
					k.Hold("work")
				}
				var frames []byte
				for _, m := range test.burst {
					frames = m.Append(frames, 1)
				}
				k.Write(frames)
				reopenChannel(k)
				k.Yields("work", test.left...)
			})
		})
	}
}

func TestAnUnfinishedAMQPMessageDelaysAFanOutOnlyBriefly(t *testing.T) {
	testrig.NewAMQPWithAPI(t, 1).WithAMQP(func(k testrig.AMQPClient) {
		for i := range 3 {
			k.Declare(fmt.Sprint("copies-", i), "")
			k.Bind(fmt.Sprint("copies-", i), "amq.fanout", "")
		}
		k.Call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.Sleep(time.Second) // until the queues are open
		publish := amqpMethod{ID: amqpwire.BasicPublish, Exchange: "amq.fanout"}
		frames := amqpwire.AppendContent(publish.Append(nil, 1), 1, &amqpwire.Properties{}, []byte("a"), amqpwire.FrameMin)
		k.Write(publish.Append(frames, 1))
		assert.Less(t, k.Timed(func() { k.AwaitConfirm(1) }), 100*time.Millisecond)
	})
}
