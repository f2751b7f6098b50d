package recording

import (
	"fmt"
	"math"
	"net"
	"time"
	"uuid"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// Cluster is what has happened to the partitions and the nodes of a cluster. The zero value is empty.
type Cluster struct {
	// NodeName returns the name of the node on a host. The host of a standalone server is "".
	NodeName func(host string) string

	index      uint64 // of the newest metadata that was observed
	partitions []*partition
	byName     map[string]*partition
	streams    []*stream // of the partitions that exist
	byStream   map[uint64]*stream
	brokers    map[int32]metadata.Broker
	wals       map[uuid.UUID]metadata.WAL
	nodeEvents []event
	lives      []life
}

// partition is the history of a name, which can outlive a topic.
type partition struct {
	name        string
	terms       []term
	events      []event
	seals       []Seal
	settlements []settlement
}

// term begins with a change of the leader. It lasts until the next term, or until its leader goes down.
type term struct {
	at          time.Duration
	node        string // "" = none
	leaderEpoch int32
	brokerEpoch int64
	isDeleted   bool
}

// Seal is the end of a leader epoch.
type Seal struct {
	At          time.Duration
	LeaderEpoch int32
	End         int64 // the first offset that the epoch does not have
}

type event struct {
	at         time.Duration
	node, text string
}

// settlement says that a WAL no longer needs to keep the offsets from first up to end.
type settlement struct {
	at         time.Duration
	first, end int64
	object     string // "" if the offsets were deleted
}

type life struct {
	at   time.Duration
	node string
	isUp bool
}

// stream is the last known state of a partition.
type stream struct {
	*partition
	id       uint64
	seenAt   uint64 // the index of the last metadata that had it
	logStart int64
	isMoving bool
	ranges   map[int32]metadata.Range // by leader epoch
}

// NoteLife records that a node's machine starts or goes down.
func (c *Cluster) NoteLife(at time.Duration, node string, isUp bool) {
	c.lives = append(c.lives, life{at, node, isUp})
}

// NoteLeader records who leads a partition, for a cluster whose metadata is out of reach. The node "" means nobody.
func (c *Cluster) NoteLeader(at time.Duration, partition, node string, leaderEpoch int32) {
	c.partition(partition).begin(at, term{node: node, leaderEpoch: leaderEpoch})
}

// Observe records how s differs from the metadata before it, and reports whether s is newer.
func (c *Cluster) Observe(at time.Duration, s *metadata.State) bool {
	index, _ := s.Index()
	if index <= c.index {
		return false
	}
	if c.index == 0 {
		c.byStream = map[uint64]*stream{}
		c.brokers = map[int32]metadata.Broker{}
		c.wals = map[uuid.UUID]metadata.WAL{}
	}
	c.index = index
	for _, b := range s.Brokers() {
		c.observeBroker(at, b)
	}
	for _, w := range s.WALs() {
		c.observeWAL(at, w)
	}
	for _, t := range s.Topics() {
		for number, id := range t.Streams {
			c.observeStream(at, s, c.stream(id, t.Name, number))
		}
	}
	c.dropDeletedStreams(at)
	return true
}

func (c *Cluster) nameOf(broker int32) string {
	host, _, _ := net.SplitHostPort(c.brokers[broker].Address) // a standalone server has none
	return c.NodeName(host)
}

func (c *Cluster) noteOfNode(at time.Duration, node, format string, args ...any) {
	c.nodeEvents = append(c.nodeEvents, event{at, node, fmt.Sprintf(format, args...)})
}

func (c *Cluster) observeBroker(at time.Duration, b metadata.Broker) {
	old := c.brokers[b.ID]
	c.brokers[b.ID] = b
	node := c.nameOf(b.ID)
	switch {
	case b.Address == "": // the starts of a standalone server say it all
	case b.Live && b.Epoch != old.Epoch:
		c.noteOfNode(at, node, "%s registers as broker %d, with epoch %d", node, b.ID, b.Epoch)
	case b.Live && b.Draining && !old.Draining:
		c.noteOfNode(at, node, "%s starts to drain", node)
	case old.Live && b.Deregistered:
		c.noteOfNode(at, node, "%s deregisters", node)
	case old.Live && !b.Live:
		c.noteOfNode(at, node, "the controller fences %s, which must acknowledge nothing more in epoch %d", node, b.Epoch)
	}
}

func (c *Cluster) observeWAL(at time.Duration, w metadata.WAL) {
	const released = metadatapb.WalState_WAL_STATE_RELEASED
	old, isKnown := c.wals[w.ID]
	c.wals[w.ID] = w
	switch {
	case !isKnown:
	case w.State == released && old.State != released:
		node := c.nameOf(w.Broker)
		c.noteOfNode(at, node, "the WAL of %s counts as fully uploaded, and is released", node)
	case w.Held && w.Holder != w.Broker && (!old.Held || old.Holder != w.Holder):
		node := c.nameOf(w.Broker)
		c.noteOfNode(at, node, "%s begins its takeover of the WAL of %s", c.nameOf(w.Holder), node)
	}
}

func (c *Cluster) partition(name string) *partition {
	if c.byName == nil {
		c.byName = map[string]*partition{}
	}
	if c.byName[name] == nil {
		c.byName[name] = &partition{name: name}
		c.partitions = append(c.partitions, c.byName[name])
	}
	return c.byName[name]
}

func (c *Cluster) stream(id uint64, topic string, number int) *stream {
	if known := c.byStream[id]; known != nil {
		return known
	}
	added := &stream{partition: c.partition(fmt.Sprintf("%s/%d", topic, number)), id: id}
	added.ranges = map[int32]metadata.Range{}
	c.byStream[id] = added
	c.streams = append(c.streams, added)
	return added
}

func (c *Cluster) observeStream(at time.Duration, s *metadata.State, known *stream) {
	p, exists := s.PartitionOf(known.id)
	if !exists {
		return
	}
	known.seenAt = c.index
	move, isMoving := s.Move(known.id)
	if isMoving && !known.isMoving && !move.Nobody {
		text := fmt.Sprintf("the controller begins to move %s to %s", known.name, c.nameOf(move.To))
		known.events = append(known.events, event{at: at, text: text})
	}
	known.isMoving = isMoving

	now, _ := s.Stream(known.id)
	for _, r := range now.Ranges {
		known.observeRange(at, s, r)
	}
	if now.LogStart > known.logStart {
		known.settlements = append(known.settlements, settlement{at: at, first: known.logStart, end: now.LogStart})
		known.logStart = now.LogStart
	}

	next := term{}
	if p.Owned {
		next = term{node: c.nameOf(p.Owner), leaderEpoch: p.LeaderEpoch, brokerEpoch: p.OwnerEpoch}
	}
	known.begin(at, next)
}

func (st *stream) observeRange(at time.Duration, s *metadata.State, r metadata.Range) {
	old, isKnown := st.ranges[r.LeaderEpoch]
	if !isKnown {
		old = metadata.Range{End: metadata.Open, Frontier: r.Start}
	}
	st.ranges[r.LeaderEpoch] = r
	if r.Folded > 0 { // it has grown by ranges whose commits are recorded already
		return
	}
	if old.End == metadata.Open && r.End != metadata.Open {
		st.seals = append(st.seals, Seal{at, r.LeaderEpoch, r.End})
	}
	for first := max(old.Frontier, st.logStart); first < r.Frontier; {
		settled := settlement{at: at, first: first, end: r.Frontier}
		if cover, ok := s.Covering(st.id, first); ok && cover.Start < r.Frontier {
			settled.end = min(cover.End, r.Frontier)
			settled.object = cover.Object.String()
		}
		st.settlements = append(st.settlements, settled)
		first = max(settled.end, first+1)
	}
}

// begin starts a term, unless next continues the current one.
func (p *partition) begin(at time.Duration, next term) {
	if n := len(p.terms); n > 0 {
		next.at = p.terms[n-1].at
		if next == p.terms[n-1] {
			return
		}
	}
	next.at = at
	p.terms = append(p.terms, next)
}

func (c *Cluster) dropDeletedStreams(at time.Duration) {
	kept := c.streams[:0]
	for _, st := range c.streams {
		if st.seenAt == c.index {
			kept = append(kept, st)
			continue
		}
		delete(c.byStream, st.id)
		st.settlements = append(st.settlements, settlement{at: at, end: math.MaxInt64})
		st.begin(at, term{isDeleted: true})
	}
	c.streams = kept
}

// SettledAt returns when an offset that was written at a time was committed in an object or deleted, and so stopped
// being pending upload. It reports false if that has not happened.
func (c *Cluster) SettledAt(partition string, offset int64, written time.Duration) (at time.Duration, ok bool) {
	if p := c.byName[partition]; p != nil {
		for _, s := range p.settlements {
			// An earlier settlement is that of a deleted topic with the same name.
			if s.at >= written && s.first <= offset && offset < s.end {
				return s.at, true
			}
		}
	}
	return 0, false
}

// SealOf returns the end of the leader epoch in which a node wrote to a partition at a time, if it has ended.
func (c *Cluster) SealOf(partition, node string, written time.Duration) (_ Seal, ok bool) {
	p := c.byName[partition]
	if p == nil {
		return Seal{}, false
	}
	var led *term
	for i, t := range p.terms {
		if t.node == node && t.at <= written {
			led = &p.terms[i]
		}
	}
	for _, s := range p.seals {
		if led != nil && s.LeaderEpoch == led.leaderEpoch && s.At >= led.at {
			return s, true
		}
	}
	return Seal{}, false
}
