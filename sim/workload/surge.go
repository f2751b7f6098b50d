package workload

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const (
	surgePartitions = 6
	// surgeCatchUp is for how many intervals a producer makes up after a slow request. Catching up in full would raise
	// the load above the rate.
	surgeCatchUp = 4
)

// Surge produces to a topic of its own at a rate that the run sets. Its records are only load: nobody reads them.
type Surge struct {
	Topic string
	Rate  float64 // bytes per second

	c        *Crowd
	interval time.Duration // between two batches of a partition
	created  bool
	stopped  bool
	running  int // producers
}

// StartSurge starts a producer for each partition, at a rate of 0.
func StartSurge(c *Crowd, topic string, interval time.Duration) *Surge {
	s := &Surge{Topic: topic, c: c, interval: interval, running: surgePartitions}
	m := c.w.Machine(operatorMachine)
	if !m.Alive() {
		m.Boot(nil)
	}
	for partition := range int32(surgePartitions) {
		m.Host().Go(nil, "client.surge", func(sc *host.Scope) {
			a := c.newActor(m.Host(), operatorID)
			defer a.wire.drop()
			s.produce(sc, a, partition)
			s.running--
		})
	}
	return s
}

func (s *Surge) produce(sc *host.Scope, a *actor, partition int32) {
	for last := a.h.Now(); a.h.Sleep(sc, s.interval) == nil && !s.stopped; {
		elapsed := min(a.h.Now().Sub(last), surgeCatchUp*s.interval)
		last = a.h.Now()
		switch {
		case !s.created && partition == 0:
			code, err := a.create(sc, s.Topic, surgePartitions)
			s.created = err == nil && (code == 0 || code == codeTopicExists)
		case s.created && s.Rate > 0:
			s.send(sc, a, partition, int(s.Rate*elapsed.Seconds()/surgePartitions))
		}
	}
}

func (s *Surge) send(sc *host.Scope, a *actor, partition int32, size int) {
	const overhead = 70 // of a batch with one record
	a.builder.Start(batch.Plain())
	a.builder.Add(batch.Record{Value: make([]byte, max(0, size-overhead)), Timestamp: a.h.Wall().UnixMilli()})
	data, err := a.builder.Append(nil)
	if err != nil {
		s.c.w.Fail(fmt.Errorf("build a batch: %w", err))
		return
	}
	to := check.Op{Partition: check.Partition{Topic: s.Topic, Index: partition}}
	resp, err := a.wire.do(sc, a.produceRequest(s.Topic, []sending{{Op: to, data: data}}))
	if err != nil || resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode != 0 {
		a.wire.guide.stale = true
	}
}

// Stop ends the producers, and deletes the topic from the healed cluster.
func (s *Surge) Stop() error {
	s.stopped = true
	if err := s.c.w.Run(func() bool { return s.running == 0 }); err != nil {
		return err
	}
	return s.c.eventually("delete the topic "+s.Topic, func(a *actor, sc *host.Scope) error {
		code, err := a.deleteTopic(sc, s.Topic)
		if err == nil && code != 0 && code != codeUnknownTopic {
			return fmt.Errorf("error code %d", code)
		}
		return err
	})
}
