package broker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/internal/amqpwire"
	"github.com/weirmq/weir/metadata"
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
			newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
				k.declare("work", "")
				k.fill("work", "1", "2", "3", "4")
				for range 4 {
					k.hold("work")
				}
				var frames []byte
				for _, m := range test.burst {
					frames = m.Append(frames, 1)
				}
				k.write(frames)
				k.reopenChannel()
				k.yields("work", test.left...)
			})
		})
	}
}

func TestAnUnfinishedAMQPMessageDelaysAFanOutOnlyBriefly(t *testing.T) {
	newRabbits(t, 1, metadata.LevelNewest).asRabbit(func(k rabbit) {
		for i := range 3 {
			k.declare(fmt.Sprint("copies-", i), "")
			k.bind(fmt.Sprint("copies-", i), "amq.fanout", "")
		}
		k.call(amqpMethod{ID: amqpwire.ConfirmSelect})
		k.sleep(time.Second) // until the queues are open
		publish := amqpMethod{ID: amqpwire.BasicPublish, Exchange: "amq.fanout"}
		frames := amqpwire.AppendContent(publish.Append(nil, 1), 1, &amqpwire.Properties{}, []byte("a"), amqpwire.FrameMin)
		k.write(publish.Append(frames, 1))
		assert.Less(t, k.timed(func() { k.awaitConfirm(1) }), 100*time.Millisecond)
	})
}
