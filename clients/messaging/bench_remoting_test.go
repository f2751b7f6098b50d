//go:build integration && kafka

package messaging

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirmq/weir/clients/internal/remoting"
)

const (
	remotingSenders = rocketWorkers * rocketBatch
	remotingQueues  = 4
	// remotingBacklog keeps the senders from taking the CPU for messages that nobody pulls.
	remotingBacklog = 4096
)

// BenchmarkRocketMQRemoting counts the messages that are sent one by one, and pulled as by a push consumer. Clients
// connect to RocketMQ's broker itself, so its proxy is idle.
func BenchmarkRocketMQRemoting(b *testing.B) {
	b.Run("weir", func(b *testing.B) { measure(b, startWeir(b, "Remoting"), nativeWarmUp, remotingLoad) })
	b.Run("rocketmq", func(b *testing.B) { measure(b, startRocketMQBroker(b), *warmUp, remotingLoad) })
}

func startRocketMQBroker(b *testing.B) server { return server{brokerAddr, startRocketMQServer(b).pid} }

func dialRemoting(ctx context.Context, b *testing.B, addr string) *remoting.Client {
	c, err := remoting.Dial(ctx, addr)
	check(b, err)
	if addr != brokerAddr { // weir is its own name server, and creates a topic whose route is asked for
		_, err = c.Call(105, remoting.Fields{"topic": "bench"}, nil)
		check(b, err)
	}
	return c
}

type remotingBench struct {
	ctx                context.Context
	producer, consumer *remoting.Client
	backlog            chan struct{}
	sent, pulled       *atomic.Int64
}

func remotingLoad(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	producer, consumer := dialRemoting(ctx, b, addr), dialRemoting(ctx, b, addr)
	ends := map[string]string{} // an earlier run has left messages
	for i := range remotingQueues {
		f, err := consumer.Call(30, remoting.Fields{"topic": "bench", "queueId": fmt.Sprint(i)}, nil)
		check(b, err)
		ends[fmt.Sprint(i)] = f.Fields["offset"]
	}
	r := &remotingBench{ctx, producer, consumer, make(chan struct{}, remotingBacklog), new(atomic.Int64), done}
	start := func(n int, work func(queue string) error) {
		for i := range n {
			clients.Go(func() {
				if err := work(fmt.Sprint(i % remotingQueues)); ctx.Err() == nil {
					b.Error(err)
				}
			})
		}
	}
	start(remotingQueues, func(queue string) error { return r.consume(queue, ends[queue]) })
	start(remotingSenders, r.produce)
}

func sendFields(queue string, id int64) remoting.Fields {
	return remoting.Fields{
		"a": "bench", "b": "bench", "c": "TBW102", "d": "4", "e": queue, "f": "0", "h": "0",
		"g": fmt.Sprint(time.Now().UnixMilli()), "i": fmt.Sprintf("UNIQ_KEY\x01%032X\x02WAIT\x01true", id),
	}
}

func (r *remotingBench) produce(queue string) error {
	const busy = 2 // RocketMQ sheds the sends that have waited for 200 ms
	body := make([]byte, messageBytes)
	for {
		select {
		case r.backlog <- struct{}{}:
		case <-r.ctx.Done():
			return r.ctx.Err()
		}
		f, err := r.producer.Call(310, sendFields(queue, r.sent.Add(1)), body, busy)
		if err != nil {
			return err
		}
		if f.Code == busy {
			r.release()
		}
	}
}

// release does not wait, because a late message of an earlier run has taken no room in the backlog.
func (r *remotingBench) release() {
	select {
	case <-r.backlog:
	default:
	}
}

// consume has the Java client's defaults: 32 messages a pull, which carries the offset, and a commit every 5 s.
func (r *remotingBench) consume(queue, from string) error {
	const noMessage, pullAgain = 19, 20
	fields := remoting.Fields{
		"consumerGroup": "bench", "topic": "bench", "queueId": queue, "queueOffset": from, "commitOffset": from,
		"maxMsgNums": "32", "sysFlag": "7", "suspendTimeoutMillis": "15000",
		"subscription": "*", "subVersion": "0", "expressionType": "TAG",
	}
	for committedAt := time.Now(); ; {
		f, err := r.consumer.Call(11, fields, nil, noMessage, pullAgain)
		if err != nil {
			return err
		}
		for range f.Bodies() {
			r.release()
			r.pulled.Add(1)
		}
		fields["queueOffset"], fields["commitOffset"] = f.Fields["nextBeginOffset"], f.Fields["nextBeginOffset"]
		if time.Since(committedAt) < 5*time.Second {
			continue
		}
		committedAt = time.Now()
		if _, err := r.consumer.Call(15, fields, nil); err != nil {
			return err
		}
	}
}
