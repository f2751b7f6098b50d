package appcluster

import (
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/sim/timeline/apppage"
	"github.com/weirmq/weir/sim/timeline/recording"
)

// peeksPerLook bounds the cost of a look at a cluster with many partitions, which then take turns.
const peeksPerLook = 4

// Observer records what happens to a Cluster, for the page of a failure. It only looks, and so changes no run.
type Observer struct {
	Recording recording.Cluster
	Appends   []apppage.Append

	cluster *Cluster
	lives   map[*member]life
	led     []ledPartition
	turn    int
	ends    map[uint64]int64 // by stream: the last known high watermark
}

type life struct {
	incarnation int
	isUp        bool
}

type ledPartition struct {
	partition
	leader *member
}

// NewObserver returns an Observer that has not looked yet.
func (c *Cluster) NewObserver() *Observer {
	o := &Observer{cluster: c, lives: map[*member]life{}, ends: map[uint64]int64{}}
	o.Recording.NodeName = func(host string) string { return strings.TrimSuffix(host, Domain) }
	return o
}

// Look records what has changed. It must be called between the steps of the world.
func (o *Observer) Look(at time.Duration) {
	c := o.cluster
	for _, m := range c.members {
		o.lookAtMachine(at, m)
	}
	if c.controller.up == nil {
		return
	}
	var hasChanged bool
	c.controller.up.Metadata().Read(func(s *metadata.State) { hasChanged = o.Recording.Observe(at, s) })
	if hasChanged {
		o.findLeaders()
	}
	for range min(len(o.led), peeksPerLook) {
		o.turn = (o.turn + 1) % len(o.led)
		o.lookAtEnd(at, o.led[o.turn])
	}
}

// lookAtMachine asks whether a node serves, because a machine stays on after its node has crashed.
func (o *Observer) lookAtMachine(at time.Duration, m *member) {
	old := o.lives[m]
	now := life{m.Incarnation(), m.Alive() && (m.up != nil || old.isUp && old.incarnation == m.Incarnation())}
	if now == old {
		return
	}
	o.lives[m] = now
	if old.isUp {
		o.Recording.NoteLife(at, m.String(), false)
	}
	if now.isUp {
		o.Recording.NoteLife(at, m.String(), true)
	}
}

func (o *Observer) findLeaders() {
	o.led = o.led[:0]
	for _, p := range o.cluster.partitions() {
		for _, m := range o.cluster.members {
			if p.Owned && !p.isInternal() && m.cfg.NodeID == p.Owner {
				o.led = append(o.led, ledPartition{p, m})
			}
		}
	}
}

func (o *Observer) lookAtEnd(at time.Duration, p ledPartition) {
	if p.leader.up == nil || p.leader.up.Broker() == nil {
		return
	}
	known := o.ends[p.Stream]
	end := p.leader.up.Broker().PeekPartition(p.topic, p.Partition.Partition).Fetch.HighWatermark
	if end > known {
		o.ends[p.Stream] = end
		o.Appends = append(o.Appends, apppage.Append{
			At: at, Node: p.leader.String(), Partition: p.String(), First: known, End: end,
		})
	}
}
