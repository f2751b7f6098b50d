package testrig

import (
	"bytes"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/drive"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// AwaitLeader waits until every broker tells clients that a broker leads a partition, and that one serves it.
func (r *Cluster) AwaitLeader(m *Node, partition int32) {
	r.T.Helper()
	for _, other := range r.Nodes {
		if other.Broker == nil {
			continue
		}
		r.Do(other, func(c *Client) {
			for range 200 {
				t := c.MetadataOf(Topic).Topics[0]
				if t.ErrorCode == 0 && t.Partitions[partition].Leader == m.ID {
					return
				}
				c.Must(c.Host.Sleep(c.Scope, 50*time.Millisecond))
			}
			c.Expect(false, "broker %d tells that broker %d leads", other.ID, m.ID)
		})
	}
	r.Do(m, func(c *Client) {
		for range 200 {
			if got := c.EndOf(partition, -1); got.ErrorCode == 0 {
				return
			}
			c.Must(c.Host.Sleep(c.Scope, 50*time.Millisecond))
		}
		c.Expect(false, "broker %d serves partition %d", m.ID, partition)
	})
}

const offsetsTopic = "__consumer_offsets"

// Coordinator waits until every broker names the same coordinator of a group, and that is ready.
func (r *Cluster) Coordinator(group string) *Node {
	r.T.Helper()
	var id int32
	for _, m := range r.Nodes {
		r.Do(m, func(c *Client) {
			at := c.CoordinatorFrom(group)
			c.Expect(id == 0 || at == id, "all name the same: %d and %d", at, id)
			id = at
		})
	}
	m := r.Broker(id)
	r.Do(m, func(c *Client) {
		for range 100 {
			if c.servesGroup(group) {
				return
			}
			c.Must(c.Host.Sleep(c.Scope, 50*time.Millisecond))
		}
		c.Expect(false, "the coordinator is ready")
	})
	return m
}

// MoveGroup gives the partition of the offsets topic that has uploaded records to a broker, or to none.
// All its records must have been uploaded.
func (r *Cluster) MoveGroup(to *int32) (v metadata.Partition) {
	r.T.Helper()
	r.State(func(s *metadata.State) {
		t, _ := s.TopicByName(offsetsTopic)
		for i := range t.Streams {
			p, _ := s.Partition(t.ID, int32(i))
			if st, _ := s.Stream(p.Stream); st.Ranges[len(st.Ranges)-1].Committed > 0 {
				v = p
			}
		}
	})
	require.NotZero(r.T, v.Stream, "its offsets are committed")
	var end int64
	r.State(func(s *metadata.State) {
		st, _ := s.Stream(v.Stream)
		end = st.Ranges[len(st.Ranges)-1].Committed
	})
	res := r.Propose(r.Broker(1), &metadatapb.SealAndOpen{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, End: end, To: to})
	require.Zero(r.T, res.GetRefusal(), res.GetDetail())
	return v
}

// NewestCoordinator is the broker that owns the partition of the offsets topic whose epoch is the highest.
func (r *Cluster) NewestCoordinator() (id int32) {
	r.State(func(s *metadata.State) {
		t, _ := s.TopicByName(offsetsTopic)
		best := metadata.Partition{LeaderEpoch: -1}
		for i := range t.Streams {
			if p, _ := s.Partition(t.ID, int32(i)); p.LeaderEpoch > best.LeaderEpoch {
				best = p
			}
		}
		id = best.Owner
	})
	return id
}

// BeginMove begins to move partition 0 of Topic.
func (r *Cluster) BeginMove(to *Node) {
	r.T.Helper()
	v := r.Partition(Topic, 0)
	res := r.Propose(to, &metadatapb.BeginMove{Stream: v.Stream, LeaderEpoch: v.LeaderEpoch, To: &to.ID})
	require.Zero(r.T, res.GetRefusal(), res.GetDetail())
}

// AwaitMove waits until the move that is under way is over.
func (r *Cluster) AwaitMove() {
	r.T.Helper()
	v := r.Partition(Topic, 0)
	r.Until(time.Minute, "the move is over", func() (over bool) {
		r.State(func(s *metadata.State) { _, under := s.Move(v.Stream); over = !under })
		return over
	})
}

// Revive starts a broker unless it is running, and waits until it serves.
func (r *Cluster) Revive(m *Node) {
	if m.Broker == nil {
		r.Start(m)
		r.AwaitServing(m)
	}
}

// MoveTo moves partition 0 of Topic and waits until it is served.
func (r *Cluster) MoveTo(to *Node) {
	r.T.Helper()
	r.BeginMove(to)
	r.AwaitMove()
	r.AwaitLeader(to, 0)
}

func (r *Cluster) Owner() *Node { return r.Broker(r.Partition(Topic, 0).Owner) }

// Other is another broker than m.
func (r *Cluster) Other(m *Node) *Node { return r.Broker(m.ID%int32(len(r.Nodes)) + 1) }

func (r *Cluster) HasTopicNamed(name string) (exists bool) {
	r.State(func(s *metadata.State) { _, exists = s.TopicByName(name) })
	return exists
}

// WALOf is the WAL that a broker writes.
func (r *Cluster) WALOf(m *Node) (w metadata.WAL) {
	r.T.Helper()
	r.State(func(s *metadata.State) {
		for _, x := range s.WALs() {
			if x.Broker == m.ID && x.State == metadatapb.WalState_WAL_STATE_OPEN {
				w = x
			}
		}
	})
	require.NotZero(r.T, w.ID)
	return w
}

// Drive starts the controller's task that reassigns the WALs and partitions of dead brokers.
func (r *Cluster) Drive() {
	require.NoError(r.T, r.World.Do(r.Control, func(h host.Host, _ *host.Scope) error {
		leader := Unmeasured{r.Controller}
		h.Go(nil, "drive", func(sc *host.Scope) { _ = drive.Run(sc, h, leader, drive.Config{}) })
		return nil
	}))
}

// leader returns the live owner of partition 0 of Topic, or nil.
func (r *Cluster) leader() *Node {
	v := r.Partition(Topic, 0)
	if v.LeaderEpoch == 0 && v.Stream == 0 || !v.Owned {
		return nil
	}
	if m := r.Broker(v.Owner); m.Broker != nil {
		return m
	}
	return nil
}

// AwaitAnyLeader waits until a broker serves partition 0 of Topic.
func (r *Cluster) AwaitAnyLeader() *Node {
	r.T.Helper()
	for range 200 {
		r.Until(time.Minute, "somebody leads", func() bool { return r.leader() != nil })
		m, ok := r.leader(), false
		r.Do(m, func(c *Client) { ok = c.Fetch(FetchOf(0)).ErrorCode == 0 })
		if ok {
			return m
		}
		require.NoError(r.T, r.World.RunUntil(r.World.Now()+host.Time(50*time.Millisecond)))
	}
	require.Fail(r.T, "nobody serves the partition")
	return nil
}

// LoseFromCorrupt kills a broker and damages the record "corrupt" in its WAL. It returns the broker that recovers the
// WAL, and the stream with its hole.
func (r *Cluster) LoseFromCorrupt(dead *Node) (*Node, metadata.Stream) {
	heir, ring := r.Add(), r.WALOf(dead)
	r.Start(heir)
	r.AwaitServing(heir)
	r.Kill(dead)
	vol, name := r.Control.Volume("cluster/"+ring.Volume.String()), "ring-"+ring.ID.String()
	image, _ := vol.Current(name)
	require.True(r.T, vol.Flip(name, int64(bytes.Index(image, []byte("corrupt"))), 1))
	r.Drive()
	var st metadata.Stream
	id := r.Partition(Topic, 0).Stream
	r.Until(time.Minute, "the hole is quarantined", func() bool {
		r.State(func(s *metadata.State) { st, _ = s.Stream(id) })
		return len(st.Holes) == 1 && !st.Holes[0].Quarantine.IsZero()
	})
	return heir, st
}

// Unmeasured is a drive.Leader that knows no broker's capacity.
type Unmeasured struct{ *controller.Controller }

// Capacity implements drive.Signs.
func (Unmeasured) Capacity(int32) float64 { return 0 }

// RackLoad implements drive.Signs.
func (Unmeasured) RackLoad(string) float64 { return 0 }
