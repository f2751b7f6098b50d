package group

import "encoding/binary"

// A coordinator begins with the state of all its groups, which must fit in a checkpoint.
// What would make the state too large is therefore refused before it is asked for.
// What replaces something that took as much is not, nor are deletions: consumers go on, and there is a way out.

// room is what the groups of a coordinator share: the place that their state may take.
type room struct {
	cfg     *Config
	store   *Store
	waiting int // bytes that the state may grow by with records that are asked for and not durable yet
	queued  int // bytes of memory that these records take, about
	live    int // bytes of memory that members take, and ids that were promised
	raised  int // see Coordinator.RaiseMaxState

	machines                  int // bytes of memory; see Coordinator.charge
	freeForNew, freeForGrowth int // see Coordinator.LimitMemory
}

// RaiseMaxState lets the state grow to n bytes if that exceeds Config.MaxState, which still bounds the records that
// wait for the log and the memory of classic members.
func (c *Coordinator) RaiseMaxState(n int) { c.room.raised = max(c.room.raised, n) }

// limit bounds the state.
func (r *room) limit() int { return max(r.cfg.MaxState, r.raised) }

// recordCost is what a record that waits takes in memory besides its bytes, about.
const recordCost = 512

// crowded reports whether as much waits for the log as the state may take, and no more is taken. While the log has no
// room clients give up and come back with the same again, as long as that lasts.
func (r *room) crowded() bool { return r.queued >= r.cfg.MaxState }

// offsetsLimit bounds the state for offsets and new groups. The rest is for groups that are there: their next
// generations may take more than those before.
func (r *room) offsetsLimit() int { return r.limit() / 4 * 3 }

// limitFor is the limit for a commit of o: a partition that has an offset is no newcomer.
func (r *room) limitFor(id string, o *Offset) int {
	if _, ok := r.store.Offset(id, o.Part()); ok {
		return r.limit()
	}
	return r.offsetsLimit()
}

// admit says whether the state may grow by more bytes, up to limit, which is offsetsLimit for a newcomer.
func (r *room) admit(more, limit int) Kind {
	free := r.freeForGrowth
	if limit < r.limit() {
		free = r.freeForNew
	}
	switch size := r.store.Size() + more; {
	case more <= 0:
		return OK
	case size > limit, heapOf(more) > free:
		return StateFull
	case size+r.waiting > limit:
		return NotAvailable // less may come of what waits
	}
	return OK
}

// founding is what a group takes by itself, 0 if it is stored already.
func (r *room) founding(id string) int {
	if r.store.groups[id] != nil {
		return 0
	}
	return groupSize(id)
}

// growth is how much more o takes than what is committed for its partition.
func (r *room) growth(id string, o *Offset) int {
	if old, ok := r.store.Offset(id, o.Part()); ok {
		return o.size() - old.size()
	}
	return o.size()
}

// admit says whether the group may bring so much that is new.
func (g *machine) admit(more int) Kind {
	k := g.room.admit(more, g.room.offsetsLimit())
	if k == StateFull {
		g.tellFull(g.room.offsetsLimit())
	}
	return k
}

// admitMembers says whether m may take the place of the group's stored membership.
func (g *machine) admitMembers(m *Membership) Kind {
	more := g.room.founding(g.id) + m.size()
	if s := g.room.store.groups[g.id]; s != nil && s.membership != nil {
		more -= s.membership.size()
	}
	k := g.room.admit(more, g.room.limit())
	if k == StateFull {
		g.tellFull(g.room.limit())
	}
	return k
}

func (g *machine) tellFull(limit int) {
	g.out = append(g.out, Full{Size: g.room.store.Size(), Limit: limit})
}

// record is that of m, or why m cannot be kept.
func (g *machine) record(m *Membership) ([]byte, Kind) {
	p := encodeMembership(g.id, m)
	switch {
	case len(p) > g.cfg.MaxRecordBytes:
		return nil, RecordTooLarge
	case g.room.crowded() || g.admitMembers(m) != OK:
		return nil, NotAvailable // members join again until there is room
	}
	return p, OK
}

// The sizes below are what things take in a snapshot at most, with each number at its longest: an offset that only
// moves on never takes more than before.
const (
	most32 = binary.MaxVarintLen32 // also of a length or a count
	most64 = binary.MaxVarintLen64
)

func groupSize(id string) int { return most32 + len(id) + 1 + most32 }

func (o *Offset) size() int {
	n := most32 + len(o.Topic) + len(o.TopicID) + 2*most32 + 2*most64 + most32 + len(o.Metadata)
	if o.Expires != 0 {
		n += most64
	}
	return n
}

func (m *Membership) size() int {
	n := most64 + most32 + 3*most32 + len(m.ProtocolType) + len(m.Protocol) + len(m.Leader) + most32
	for i := range m.Members {
		x := &m.Members[i]
		n += 6*most32 + 2*most64 + len(x.ID) + len(x.InstanceID) + len(x.ClientID) + len(x.ClientHost) +
			len(x.Metadata) + len(x.Assignment)
	}
	return n
}
