package roster

import (
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/group"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/host"
)

const (
	// lockTime is RocketMQ's. Clients renew a lock every 20 s, and trust it for 30 s.
	lockTime   = time.Minute
	writersMax = 1 << 16

	// mark begins the metadata of an offset. The client that has locked the queue follows, if there is one.
	mark         = "weir.remoting:"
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

func (s *Service) serveFetch(sc *host.Scope, r *request) ([]Position, error) {
	if len(r.positions) != 1 {
		return nil, errMalformed
	}
	offsets, err := s.stored(sc, r)
	wanted := r.positions[0].Queue
	for _, o := range offsets {
		if r.op == opFetch && queueOf(&o) == wanted ||
			r.op == opFetchTopic && o.TopicID == wanted.Topic && o.Offset >= 0 && strings.HasPrefix(o.Metadata, mark) {
			return []Position{{queueOf(&o), o.Offset}}, nil
		}
	}
	return nil, err
}

// serveChange commits, locks or unlocks, and returns the positions to which that applied.
func (s *Service) serveChange(sc *host.Scope, r *request) ([]Position, error) {
	g, err := s.stateOf(r.group)
	if err != nil {
		return nil, err
	}
	units := int64(writersMax)
	if r.op == opCommit {
		units = 1
	}
	if err := g.writers.Acquire(sc, units); err != nil {
		return nil, notCoordinator(err)
	}
	defer g.writers.Release(units)
	offsets, err := s.stored(sc, r)
	if err != nil {
		return nil, err
	}
	if current, _ := s.stateOf(r.group); current != g { // the group has left this broker, and may have come back
		return nil, replica.ErrNotLeader
	}
	applied, writes := s.decide(g, r, s.complete(offsets, r.positions))
	err = s.withinLimit(r.group, func() error { return s.write(sc, r.group, writes) })
	s.mu.Lock()
	defer s.mu.Unlock()
	g.doubtful = g.doubtful || err != nil
	return applied, err
}

// complete indexes the offsets, and adds -1 for each of the positions that has none, unless its topic is gone.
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

// decide leaves out needless writes, because idle clients repeat their commits every 5 s.
func (s *Service) decide(
	g *groupState, r *request, stored map[forward.Partition]group.Offset,
) (applied []Position, writes []group.Offset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range r.positions {
		old, exists := stored[p.Queue]
		if !exists || r.op != opCommit && !g.changeLock(&old, r, s.h.Now()) {
			continue
		}
		o := old
		o.Metadata, o.Expires, o.LeaderEpoch = mark+g.lockOf(&old).client, neverExpires, -1
		if r.op == opCommit {
			o.Offset = p.Offset
		}
		applied = append(applied, p)
		if o != old || g.doubtful {
			writes = append(writes, o)
		}
	}
	return applied, writes
}

// lockOf assumes that the previous coordinator renewed a stored lock at its last moment.
func (g *groupState) lockOf(o *group.Offset) lock {
	l, known := g.locks[queueOf(o)]
	if client, marked := strings.CutPrefix(o.Metadata, mark); !known && marked {
		return lock{client, g.tenure.Since.Add(lockTime)}
	}
	return l
}

// changeLock reports whether the client has locked or unlocked the queue.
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

func (s *Service) write(sc *host.Scope, id string, offsets []group.Offset) error {
	if len(offsets) == 0 {
		return nil
	}
	result, err := groupcoord.Ask[group.CommitResult](sc, s.deps.Groups, id, func(t group.Token) group.Event {
		return group.Commit{Token: t, Generation: -1, Offsets: offsets}
	})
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
		marked[o.Topic] = marked[o.Topic] || strings.HasPrefix(o.Metadata, mark)
	}
	for i := range offsets {
		if marked[offsets[i].Topic] {
			offsets[i].Metadata, offsets[i].Expires = mark, neverExpires
		}
	}
	return group.OK, err
}
