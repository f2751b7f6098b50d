package roster

import (
	"math"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/groupcoord/group"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/internal/host"
)

const (
	// lockTime is how long a queue lock lasts, as in RocketMQ. Clients renew a lock every 20 s, and trust it for 30 s.
	lockTime = time.Minute

	// groupState.writers is a semaphore that serves as a read-write lock. A request takes one of these amounts.
	sharedPermits    = 1
	exclusivePermits = 1 << 16 // all of them

	neverExpires = math.MaxInt64
)

type lock struct {
	client string // "" if the queue is free
	until  host.Time
}

func queueOf(o *group.Offset) forward.Partition {
	return forward.Partition{Topic: o.TopicID, Index: o.Partition}
}

// stored returns a group's durable offsets, under rule 28. They include those of the request's topics, which another
// broker may have created a moment ago.
func (s *Service) stored(sc *host.Scope, r *request) ([]group.Offset, error) {
	unknown := slices.ContainsFunc(r.positions, func(p Position) bool { return s.deps.Topics.ByID(p.Queue.Topic) == nil })
	offsets, _, err := s.deps.Groups.Offsets(sc, r.group, unknown && s.deps.Topics.CatchUp(sc) != nil)
	if err != nil {
		return nil, notCoordinator(err)
	}
	return offsets, nil
}

func (s *Service) serveFetch(sc *host.Scope, r *request) (out response, _ error) {
	if len(r.positions) != 1 {
		return out, errMalformed
	}
	offsets, err := s.stored(sc, r)
	wanted := r.positions[0].Queue
	for _, o := range offsets {
		n, marked := parseNote(o.Metadata)
		at := Position{queueOf(&o), o.Offset}
		if r.op == opFetchTopic && o.TopicID == wanted.Topic && o.Offset >= 0 && marked {
			return response{positions: []Position{at}}, nil
		}
		if r.op == opFetch && at.Queue == wanted {
			out.positions = []Position{at}
			if n.retries != "" || n.reset {
				out.unknown = []Progress{{at, n.retries, n.reset}}
			}
			return out, nil
		}
	}
	return out, err
}

// writerPermits returns how much of groupState.writers the request holds, from reading the stored offsets until its
// write has ended.
//
// Plain commits may overlap each other, so that a group's consumers do not wait for one another's durable writes. They
// write back the metadata that they have read, and groupState.overlap keeps an opAdvance from lowering an offset.
//
// Every other request runs alone, because a queue's offset, lock owner, failed retries and reset mark are one record.
// An overlapping commit would write back the old metadata and undo the change, or the change would write back the old
// offset and undo the commit.
func (r *request) writerPermits() int64 {
	if r.op.commits() && len(r.changes) == 0 {
		return sharedPermits
	}
	return exclusivePermits
}

// serveChange changes offsets, failed retries or locks. It returns the positions to which that applied.
func (s *Service) serveChange(sc *host.Scope, r *request) (response, error) {
	g, err := s.stateOf(r.group)
	if err != nil {
		return response{}, err
	}
	permits := r.writerPermits()
	if err := g.writers.Acquire(sc, permits); err != nil {
		return response{}, notCoordinator(err)
	}
	defer g.writers.Release(permits)
	end := s.beginChange(g)
	defer end()
	offsets, err := s.stored(sc, r)
	if err != nil {
		return response{}, err
	}
	if current, _ := s.stateOf(r.group); current != g { // the group has left this broker, and may have come back
		return response{}, replica.ErrNotLeader
	}
	out, writes := s.decide(g, r, s.complete(offsets, r.positions))
	err = s.withinLimit(r.group, func() error { return s.write(sc, r, writes) })
	s.mu.Lock()
	defer s.mu.Unlock()
	g.doubtful = g.doubtful || err != nil
	return out, err
}

// complete indexes the offsets by queue. It adds offset -1 for each position without one, unless its topic is gone.
func (s *Service) complete(offsets []group.Offset, positions []Position) map[forward.Partition]group.Offset {
	byQueue := map[forward.Partition]group.Offset{}
	for _, p := range positions {
		if t := s.deps.Topics.ByID(p.Queue.Topic); t != nil && !t.Deleting {
			byQueue[p.Queue] = group.Offset{Topic: t.Name, TopicID: t.ID, Partition: p.Queue.Index, Offset: -1}
		}
	}
	for _, o := range offsets {
		byQueue[queueOf(&o)] = o
	}
	return byQueue
}

// decide applies a request to the stored offsets, and returns the response and the offsets to write. It changes the
// locks in memory at once. It leaves out writes that change nothing, because idle clients repeat their commits every 5
// s.
func (s *Service) decide(
	g *groupState, r *request, stored map[forward.Partition]group.Offset,
) (out response, writes []group.Offset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	changes := map[forward.Partition]RetryChange{}
	for _, change := range r.changes {
		changes[change.Queue] = change
	}
	locking := r.op == opLock || r.op == opUnlock
	for _, p := range r.positions {
		old, exists := stored[p.Queue]
		if !exists || locking && !g.changeLock(&old, r, s.h.Now()) {
			continue
		}
		n, _ := parseNote(old.Metadata)
		if !n.apply(r.op, changes[p.Queue], p.Offset == old.Offset) {
			out.unknown = append(out.unknown, Progress{Position{p.Queue, old.Offset}, n.retries, n.reset})
			continue
		}
		if r.op == opAdvance && p.Offset < max(old.Offset, g.overlap.offsets[p.Queue]) {
			continue
		}
		n.lockOwner = g.lockOf(&old).client
		o := old
		o.Metadata = n.String()
		o.Expires = neverExpires
		o.LeaderEpoch = -1
		if r.op.commits() || r.op == opReset {
			o.Offset = p.Offset
			g.overlap.offsets[p.Queue] = p.Offset
		}
		out.positions = append(out.positions, p)
		if o != old || g.doubtful {
			writes = append(writes, o)
		}
	}
	return out, writes
}

// lockOf returns the lock of a queue. For a lock that is only stored, it assumes that the previous coordinator renewed
// it just before this tenure began.
func (g *groupState) lockOf(o *group.Offset) lock {
	l, known := g.locks[queueOf(o)]
	if n, marked := parseNote(o.Metadata); !known && marked {
		return lock{n.lockOwner, g.tenure.Since.Add(lockTime)}
	}
	return l
}

// changeLock locks or unlocks a queue for the request's client, and reports whether it did. A client may lock a queue
// that is free or its own, and unlock only its own.
func (g *groupState) changeLock(o *group.Offset, r *request, now host.Time) bool {
	held := g.lockOf(o)
	free := held.client == "" || now >= held.until
	if held.client != r.client && (r.op == opUnlock || !free) {
		return false
	}
	if _, known := g.locks[queueOf(o)]; !known && !g.grow(entryBytes) {
		return false
	}
	var next lock
	if r.op == opLock {
		next = lock{r.client, now.Add(lockTime)}
	}
	g.locks[queueOf(o)] = next
	return true
}

func (s *Service) write(sc *host.Scope, r *request, offsets []group.Offset) error {
	if len(offsets) == 0 {
		return nil
	}
	wait, err := groupcoord.TrySubmit[group.CommitResult](s.deps.Groups, r.group, func(t group.Token) group.Event {
		return group.Commit{Token: t, Generation: -1, Offsets: offsets}
	})
	if err != nil { // the coordinator has stopped since the offsets were read
		return notCoordinator(err)
	}
	result, err := wait(sc)
	// If the coordinator has stopped during the write, the caller may repeat the request. The successor loads the log
	// first, so this write cannot land after the repetition. Another commit can land between the two, though.
	if slices.Contains(result.Kinds, group.NotCoordinator) {
		if r.op == opAdvance {
			return errInterrupted
		}
		return notCoordinator(groupcoord.RefusalError{Kind: group.NotCoordinator})
	}
	for _, kind := range result.Kinds {
		if kind == group.UnknownMember {
			return replica.Explain(ErrRefused, "Kafka consumers are using the group; choose another name")
		}
		err = groupcoord.AsError(kind, err)
	}
	return err
}

// PrepareReset precedes an operator's commit at the coordinator. It refuses a group with members, which would overwrite
// the offsets, and keeps those of a remoting group from expiring.
func (s *Service) PrepareReset(sc *host.Scope, id string, offsets []group.Offset) (group.Kind, error) {
	if len(s.LocalMembers(id)) > 0 {
		return group.UnknownMember, nil
	}
	stored, _, err := s.deps.Groups.Offsets(sc, id, false)
	marked := map[string]bool{}
	for _, o := range stored {
		_, isRemoting := parseNote(o.Metadata)
		marked[o.Topic] = marked[o.Topic] || isRemoting
	}
	for i := range offsets {
		if marked[offsets[i].Topic] {
			offsets[i].Metadata = note{}.String()
			offsets[i].Expires = neverExpires
		}
	}
	return group.OK, err
}
