package workload

import (
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

const (
	overloadPoll = 500 * time.Millisecond
	// overloadWait is how long a broker's writes must have waited in all between two polls.
	overloadWait = 250 * time.Millisecond
)

// overloadWatch records backpressure as a fault: a seed can draw more traffic than its tiny buffers and its slow store
// carry. It looks only after the store has taken an upload, so a broker that holds writes back and uploads nothing has
// no excuse.
type overloadWatch struct {
	brokers []*loadedBroker
	nextAt  host.Time
}

type loadedBroker struct {
	servingNode
	waited time.Duration // up to the last poll
	moved  int64         // connections, up to the last noteReliefs
}

func (o *overloadWatch) uploaded(c *Crowd) {
	if c.w.Now() >= o.nextAt {
		o.nextAt = c.w.Now().Add(overloadPoll)
		c.w.After(0, func() { o.poll(c) }) // outside the task that uploads
	}
}

func (o *overloadWatch) poll(c *Crowd) {
	o.brokers = slices.DeleteFunc(o.brokers, func(b *loadedBroker) bool { return !b.runs() })
	o.noteReliefs(c)
	for _, b := range o.brokers {
		waited := b.Broker().Engine().Stats().BackpressureTime + b.Broker().Log().Stats().DelayTime
		if waited-b.waited >= overloadWait {
			c.excuses.Add(faultlog.Fault{
				Kind: faultlog.Overload, Name: "backpressure", Machine: b.machine.Name(), From: c.w.Now(), Until: c.w.Now(),
			})
		}
		b.waited = waited
	}
}

// noteReliefs records which brokers have ended connections for the balancer since the last call.
func (o *overloadWatch) noteReliefs(c *Crowd) {
	for _, b := range o.brokers {
		moved := b.Broker().Counters().ConnectionsMoved.Load()
		if moved > b.moved {
			c.excuses.Add(faultlog.Fault{
				Kind: faultlog.Relief, Name: "connections moved", Machine: b.machine.Name(), From: c.w.Now(), Until: c.w.Now(),
			})
		}
		b.moved = moved
	}
}
