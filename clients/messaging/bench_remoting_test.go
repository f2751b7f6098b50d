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
	b.Run("weir", func(b *testing.B) {
		s := startWeir(b, "Remoting")
		c, err := remoting.Dial(b.Context(), s.addr)
		check(b, err)
		_, err = c.Call(105, remoting.Fields{"topic": "bench"}, nil) // creates it
		check(b, err)
		measure(b, s, nativeWarmUp, remotingLoad)
	})
	b.Run("rocketmq", func(b *testing.B) {
		measure(b, server{brokerAddr, startRocketMQServer(b).pid}, *warmUp, remotingLoad)
	})
}

type remotingBench struct {
	ctx                context.Context
	producer, consumer *remoting.Client
	backlog            chan struct{}
	sent, pulled       *atomic.Int64
}

func remotingLoad(ctx context.Context, b *testing.B, addr string, done *atomic.Int64, clients *sync.WaitGroup) {
	producer, err := remoting.Dial(ctx, addr)
	check(b, err)
	consumer, err := remoting.Dial(ctx, addr)
	check(b, err)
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
	start(remotingQueues, r.consume)
	start(remotingSenders, r.produce)
}

func (r *remotingBench) produce(queue string) error {
	const busy = 2 // RocketMQ sheds the sends that have waited for 200 ms
	body := make([]byte, messageBytes)
	fields := remoting.Fields{"a": "bench", "b": "bench", "c": "TBW102", "d": "4", "e": queue, "f": "0", "h": "0"}
	for {
		select {
		case r.backlog <- struct{}{}:
		case <-r.ctx.Done():
			return r.ctx.Err()
		}
		fields["g"] = fmt.Sprint(time.Now().UnixMilli())
		fields["i"] = fmt.Sprintf("UNIQ_KEY\x01%032X\x02WAIT\x01true", r.sent.Add(1))
		f, err := r.producer.Call(310, fields, body, busy)
		if err != nil {
			return err
		}
		if f.Code == busy {
			<-r.backlog
		}
	}
}

// consume has the Java client's defaults: 32 messages a pull, which carries the offset, and a commit every 5 s.
func (r *remotingBench) consume(queue string) error {
	const noMessage, pullAgain = 19, 20
	fields := remoting.Fields{
		"consumerGroup": "bench", "topic": "bench", "queueId": queue, "queueOffset": "0", "commitOffset": "0",
		"maxMsgNums": "32", "sysFlag": "7", "suspendTimeoutMillis": "15000",
		"subscription": "*", "subVersion": "0", "expressionType": "TAG",
	}
	for committedAt := time.Now(); ; {
		f, err := r.consumer.Call(11, fields, nil, noMessage, pullAgain)
		if err != nil {
			return err
		}
		for range f.Bodies() {
			<-r.backlog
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
