package load

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
)

// negligible is the rate per second below which a partition's past traffic no longer needs to decay.
const negligible = 0.01

// viewer turns the polls of one term into views. While the cluster is idle it repeats one, and visits no partition.
type viewer struct {
	tracker   *tracker
	placement placement
	reports   []*polled // of the previous poll
	polledAt  host.Time
	wall      time.Time // when that poll ended

	resting *Cluster // the view that is repeated; nil unless the cluster is idle
	index   uint64   // of the metadata in the latest view
	skipped bool     // the tracker has not seen reports
}

// previous returns the last poll's report of a broker, or nil.
func (v *viewer) previous(broker int32) *polled {
	i, found := slices.BinarySearchFunc(v.reports, broker, func(p *polled, id int32) int {
		return cmp.Compare(p.broker, id)
	})
	if !found {
		return nil
	}
	return v.reports[i]
}

// view takes the reports, by broker, of a poll that began at a time. It leaves the view's time to the caller.
func (v *viewer) view(leader Leader, reports []*polled, began host.Time, wall time.Time) *Cluster {
	unchanged := len(reports) == len(v.reports) && !slices.ContainsFunc(reports, func(p *polled) bool {
		return !p.unchanged
	})
	var index uint64
	leader.Read(func(s *metadata.State) { index, _ = s.Index() })
	if v.resting != nil && unchanged && index == v.index {
		v.reports, v.polledAt, v.wall, v.skipped = reports, began, wall, true
		view := *v.resting
		view.SameSince = v.resting.At
		return &view
	}
	if v.skipped { // new traffic began after the previous poll, not after the last that the tracker saw
		v.track()
	}
	v.reports, v.polledAt, v.wall = reports, began, wall
	v.track()
	var view *Cluster
	leader.Read(func(s *metadata.State) {
		v.index, _ = s.Index()
		view = describe(s)
		v.placement.describe(s, view)
	})
	v.tracker.annotate(view)
	v.resting = nil
	if unchanged && v.tracker.atRest(reports) {
		v.resting = view
	}
	return view
}

func (v *viewer) track() {
	v.skipped = false
	v.tracker.beginPoll(v.polledAt, v.wall)
	for _, p := range v.reports {
		v.tracker.observe(p.broker, p.Report)
	}
}

// atRest reports whether repeating the latest reports would leave the view as it is.
func (t *tracker) atRest(reports []*polled) bool {
	moving := len(t.brokers) - len(reports)
	for _, p := range t.partitions {
		if p.poll != t.poll || p.samples == 0 || p.smoothed.In+p.smoothed.Out+p.smoothed.Requests > negligible {
			moving++
		}
	}
	return moving == 0
}

// placement is who leads each partition. It is read from metadata again only when that may have changed.
type placement struct {
	shape      uint64
	leaders    []leadership // by stream
	offline    []int32      // brokers
	recovering bool
}

type leadership struct {
	stream               uint64
	topic                metadata.UUID
	index, epoch, broker int32
}

func readPlacement(s *metadata.State) placement {
	pl := placement{shape: s.Shape(), leaders: make([]leadership, 0, s.StreamCount())}
	for _, stream := range s.StreamIDs() {
		switch p, _ := s.PartitionOf(stream); {
		case p.Deleting:
		case p.Holed:
			if p.Owned && !slices.Contains(pl.offline, p.Owner) {
				pl.offline = append(pl.offline, p.Owner)
			}
		case !p.Owned:
			pl.recovering = true
		default:
			pl.leaders = append(pl.leaders, leadership{p.Stream, p.Topic, p.Partition, p.LeaderEpoch, p.Owner})
		}
	}
	return pl
}

// describe adds the partitions to a view that has its brokers.
func (pl *placement) describe(s *metadata.State, c *Cluster) {
	if pl.shape != s.Shape() {
		*pl = readPlacement(s)
	}
	c.Recovering = pl.recovering
	for i := range c.Brokers {
		c.Brokers[i].Offline = slices.Contains(pl.offline, c.Brokers[i].ID)
	}
	c.Partitions = make([]Partition, len(pl.leaders))
	for i, l := range pl.leaders {
		c.Partitions[i] = Partition{
			Stream: l.stream, Topic: l.topic, Index: l.index, LeaderEpoch: l.epoch, Broker: l.broker, Movable: true,
		}
	}
	special := metadata.PinnedStreams(s)
	for _, m := range s.Moves() {
		special = append(special, m.Stream)
	}
	for _, w := range s.WALs() {
		special = append(special, metadata.UnsettledOn(s, w.ID)...)
	}
	for _, stream := range special {
		i, found := slices.BinarySearchFunc(pl.leaders, stream, func(l leadership, stream uint64) int {
			return cmp.Compare(l.stream, stream)
		})
		if found {
			p, _ := s.PartitionOf(stream)
			c.Partitions[i] = describePartition(s, &p)
		}
	}
}
