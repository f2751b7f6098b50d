package delivery

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/delivery/queue"
	"github.com/weirmq/weir/broker/partition"
)

// QueueGroup names the consumers of a topic that is read as a queue. These groups have a table of their own, so no
// Kafka request can name one. Every topic has the group without a Name; the others must be created.
type QueueGroup struct {
	Topic [16]byte
	Name  string
}

func (g QueueGroup) compare(other QueueGroup) int {
	return cmp.Or(bytes.Compare(g.Topic[:], other.Topic[:]), strings.Compare(g.Name, other.Name))
}

// key chooses the partition of the state topic.
func (g QueueGroup) key() string { return string(g.Topic[:]) + g.Name }

// queueCommand is a record of the log, and a request to its owner. Each kind leaves the other fields zero.
type queueCommand struct {
	kind  Kind
	group QueueGroup

	partition   int32                  // load, write
	leaderEpoch int32                  // load
	epochs      []partition.EpochStart // load: the log's latest, ascending
	stateEpoch  uint64                 // write
	sequence    uint64                 // write
	changes     []queue.Entry          // write
	expires     int64                  // create, delete
	starts      []int64                // create: by partition
}

// queueTable is the part of a store that holds queue groups.
type queueTable struct {
	groups     map[QueueGroup]*queueGroupState
	names      int // bytes of all
	partitions int
	entries    int
}

type queueGroupState struct {
	expires    int64 // Unix milliseconds
	partitions []queuePartition
}

// neverExpires is the expiry of a group that stays until it is deleted.
const neverExpires = math.MaxInt64

type queuePartition struct {
	index       int32
	leaderEpoch int32
	stateEpoch  uint64
	sequence    uint64
	queue.Ledger
}

// memory estimates the bytes of heap, with the copy that checkpoints are made from. It exceeds the snapshot's size.
func (t *queueTable) memory() int {
	return len(t.groups)*160 + t.names*3 + t.partitions*160 + t.entries*100
}

func (t *queueTable) add(id QueueGroup, g *queueGroupState) {
	if t.groups == nil {
		t.groups = map[QueueGroup]*queueGroupState{}
	}
	t.groups[id] = g
	t.count(id, 1)
}

func (t *queueTable) remove(id QueueGroup) {
	t.count(id, -1)
	delete(t.groups, id)
}

func (t *queueTable) count(id QueueGroup, sign int) {
	t.names += sign * len(id.Name)
	for _, p := range t.groups[id].partitions {
		t.partitions += sign
		t.entries += sign * len(p.Open)
	}
}

func (t *queueTable) ids() []QueueGroup {
	return slices.SortedFunc(maps.Keys(t.groups), QueueGroup.compare)
}

func (g *queueGroupState) find(index int32) (int, bool) {
	return slices.BinarySearchFunc(g.partitions, index, func(p queuePartition, index int32) int {
		return cmp.Compare(p.index, index)
	})
}

// adds reports whether c would add a group or a partition.
func (t *queueTable) adds(c *queueCommand) bool {
	g := t.groups[c.group]
	if g == nil {
		return c.kind == kindQueueCreate || c.kind == kindQueueLoad && c.group.Name == ""
	}
	_, found := g.find(c.partition)
	return c.kind == kindQueueLoad && !found
}

// executeQueue applies a command.
func (s *store) executeQueue(c *queueCommand) Result {
	t := &s.queues
	g := t.groups[c.group]
	switch {
	case c.kind == kindQueueLoad:
		return s.loadQueue(c)
	case c.kind == kindQueueWrite:
		return Result{Verdict: t.write(c)}
	case c.kind == kindQueueCreate && g == nil:
		g = &queueGroupState{expires: c.expires}
		for i, start := range c.starts {
			g.partitions = append(g.partitions, queuePartition{index: int32(i), Ledger: queue.Ledger{Next: start}})
		}
		t.add(c.group, g)
	case c.kind == kindQueueCreate:
		g.expires = max(g.expires, c.expires)
	case g != nil && g.expires <= c.expires:
		t.remove(c.group)
	}
	return Result{}
}

// loadQueue fences earlier writers. A partition without state starts at offset 0.
func (s *store) loadQueue(c *queueCommand) Result {
	t := &s.queues
	if t.groups[c.group] == nil {
		if c.group.Name != "" {
			return Result{Verdict: NoGroup}
		}
		t.add(c.group, &queueGroupState{expires: neverExpires})
	}
	g := t.groups[c.group]
	at, found := g.find(c.partition)
	if !found {
		g.partitions = slices.Insert(g.partitions, at, queuePartition{index: c.partition})
		t.partitions++
	}
	p := &g.partitions[at]
	if c.leaderEpoch < p.leaderEpoch {
		return Result{Verdict: Fenced}
	}
	if p.stateEpoch != 0 {
		t.truncate(p, c.epochs)
	}
	s.lastEpoch++
	p.leaderEpoch, p.stateEpoch, p.sequence = c.leaderEpoch, s.lastEpoch, 0
	ledger := p.Ledger
	ledger.Open = slices.Clone(ledger.Open)
	return Result{Entry: Entry{StateEpoch: p.stateEpoch}, ledger: &ledger}
}

// truncate cuts a ledger back to where the epoch of its last writer ends. That changes nothing unless recovery has
// dropped the log's tail, whose offsets then belong to new records (rule 77).
func (t *queueTable) truncate(p *queuePartition, epochs []partition.EpochStart) {
	next := slices.IndexFunc(epochs, func(e partition.EpochStart) bool { return e.Epoch > p.leaderEpoch })
	if next < 0 {
		return
	}
	t.entries -= len(p.Open)
	p.Truncate(epochs[next].Start)
	t.entries += len(p.Open)
}

func (t *queueTable) write(c *queueCommand) Verdict {
	g := t.groups[c.group]
	if g == nil {
		return Fenced
	}
	at, found := g.find(c.partition)
	if !found {
		return Fenced
	}
	p := &g.partitions[at]
	switch {
	case c.stateEpoch == 0 || c.stateEpoch != p.stateEpoch:
		return Fenced
	case c.sequence <= p.sequence: // a duplicate of a write that was retried
		return Applied
	case c.sequence > p.sequence+1: // the log has lost the writes in between
		return Fenced
	}
	p.sequence = c.sequence
	t.entries -= len(p.Open)
	for _, change := range c.changes {
		p.Apply(change)
	}
	t.entries += len(p.Open)
	return Applied
}

// forget drops the groups of the topics that match.
func (t *queueTable) forget(match func(*Entry) bool) {
	for _, id := range t.ids() {
		if match(&Entry{Key: Key{Topic: id.Topic}}) {
			t.remove(id)
		}
	}
}

// expired returns the groups whose time has passed.
func (t *queueTable) expired(now int64) (list []QueueGroup) {
	if t.names == 0 { // only named groups expire
		return nil
	}
	return slices.DeleteFunc(t.ids(), func(id QueueGroup) bool { return t.groups[id].expires > now })
}

func appendNumbers(p []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		p = binary.AppendUvarint(p, n)
	}
	return p
}

// queueEntryBytesMax bounds the encoding of a queue.Entry.
const queueEntryBytesMax = 4*binary.MaxVarintLen64 + binary.MaxVarintLen32

func appendQueueEntries(p []byte, entries []queue.Entry) []byte {
	p = binary.AppendUvarint(p, uint64(len(entries)))
	for _, e := range entries {
		p = appendNumbers(p, uint64(e.Start), uint64(e.Len()), uint64(int64(e.Count)-queue.Purged))
		p = appendNumbers(p, uint64(e.Until), uint64(e.First))
	}
	return p
}

func (r *reader) offset() int64 { return int64(r.number(queue.MaxOffset)) }
func (r *reader) time() int64   { return int64(r.number(math.MaxInt64)) }
func (r *reader) index() int32  { return int32(r.number(math.MaxInt32)) }

func (r *reader) queueEntries() (list []queue.Entry) {
	for n := r.count(); n > 0 && !r.bad; n-- {
		var e queue.Entry
		e.Start = r.offset()
		e.End = e.Start + r.offset() // an overflow is not Valid
		e.Count = int32(int64(r.number(math.MaxInt32-queue.Purged)) + queue.Purged)
		e.Until, e.First = r.time(), r.time()
		r.bad = r.bad || !e.Valid()
		list = append(list, e)
	}
	return list
}

func appendLedger(p []byte, l *queue.Ledger) []byte {
	return appendQueueEntries(appendNumbers(p, uint64(l.Next), uint64(l.Purged)), l.Open)
}

func (r *reader) ledger() queue.Ledger {
	l := queue.Ledger{Next: r.offset(), Purged: r.offset(), Open: r.queueEntries()}
	r.bad = r.bad || !l.Valid()
	return l
}

func (g QueueGroup) appendTo(p []byte) []byte { return appendString(append(p, g.Topic[:]...), g.Name) }

func (r *reader) queueGroup() (g QueueGroup) {
	copy(g.Topic[:], r.bytes(len(g.Topic)))
	g.Name = r.string()
	return g
}

func (c *queueCommand) encode() []byte {
	p := c.group.appendTo(beginFrame(c.kind))
	p = appendNumbers(p, uint64(c.partition), uint64(c.leaderEpoch), c.stateEpoch, c.sequence)
	p = appendNumbers(appendQueueEntries(p, c.changes), uint64(c.expires), uint64(len(c.starts)))
	for _, start := range c.starts {
		p = binary.AppendUvarint(p, uint64(start))
	}
	p = binary.AppendUvarint(p, uint64(len(c.epochs)))
	for _, e := range c.epochs {
		p = appendNumbers(p, uint64(e.Epoch), uint64(e.Start))
	}
	return endFrame(p)
}

func isQueueCommand(frame []byte) bool {
	return len(frame) > frameHead && Kind(frame[2]) >= kindQueueLoad && Kind(frame[2]) <= kindQueueDelete
}

func decodeQueueCommand(p []byte) (queueCommand, error) {
	k, r, err := openFrame(p)
	if err != nil {
		return queueCommand{}, err
	}
	r.bad = !isQueueCommand(p)
	c := queueCommand{
		kind: k, group: r.queueGroup(), partition: r.index(), leaderEpoch: r.index(),
		stateEpoch: r.number(math.MaxUint64), sequence: r.number(math.MaxUint64), changes: r.queueEntries(),
		expires: r.time(),
	}
	for n := r.count(); n > 0 && !r.bad; n-- {
		c.starts = append(c.starts, r.offset())
	}
	for n := r.count(); n > 0 && !r.bad; n-- {
		c.epochs = append(c.epochs, partition.EpochStart{Epoch: r.index(), Start: r.offset()})
	}
	return c, r.finish()
}

// appendTo ends a snapshot. An empty table adds nothing, so that releases before feature level 6 can read it.
func (t *queueTable) appendTo(p []byte) []byte {
	for _, id := range t.ids() {
		g := t.groups[id]
		p = appendNumbers(id.appendTo(p), uint64(g.expires), uint64(len(g.partitions)))
		for i := range g.partitions {
			x := &g.partitions[i]
			p = appendLedger(appendNumbers(p, uint64(x.index), uint64(x.leaderEpoch), x.stateEpoch, x.sequence), &x.Ledger)
		}
	}
	return p
}

// restore reads the rest of a snapshot.
func (t *queueTable) restore(r *reader, lastEpoch uint64) {
	var previous QueueGroup
	for len(r.p) > 0 && !r.bad {
		id := r.queueGroup()
		g := &queueGroupState{expires: r.time()}
		r.bad = r.bad || len(t.groups) > 0 && previous.compare(id) >= 0
		for n, last := r.count(), int32(-1); n > 0 && !r.bad; n-- {
			p := queuePartition{
				index: r.index(), leaderEpoch: r.index(), stateEpoch: r.number(lastEpoch),
				sequence: r.number(math.MaxUint64), Ledger: r.ledger(),
			}
			r.bad = r.bad || p.index <= last
			g.partitions, last = append(g.partitions, p), p.index
		}
		t.add(id, g)
		previous = id
	}
}
