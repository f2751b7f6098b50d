package roster

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/broker/internal/forward"
	"github.com/weirmq/weir/broker/internal/groupcoord"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

const (
	// reportTime is how long a broker's members stay in the group after its last report.
	reportTime = 3 * reportEvery
	// tenureCheck is how often a waiting report checks that this broker still coordinates the group.
	tenureCheck = 500 * time.Millisecond
	// gatherTime lets all brokers report to a new coordinator. With a partial list, clients would take others' queues.
	gatherTime = 2 * tenureCheck

	// groupBytes is the memory of a group with its task, and entryBytes that of a member or a lock.
	groupBytes, entryBytes = 8 << 10, 384
)

var errFull = replica.Explain(ErrRefused, "the coordinator's memory for clients is full; raise --memory")

// report lists all the members of a group that are connected to one broker. Of a broker's reports, the one with the
// highest epoch and number counts, so a delayed one changes nothing.
type report struct {
	epoch, number int64
	members       []string
	expires       host.Time
}

// groupState is what a coordinator keeps in memory for a remoting group, during one unbroken tenure as its coordinator.
// After a move or a failover the coordinator starts with a new one, because another may have changed the locks
// meanwhile.
//
// Members are not stored: every broker reports its own. In a cluster, a new coordinator therefore returns no list until
// gatherTime has passed, because clients divide the queues among the members listed, and a partial list would give one
// queue to two of them. Locks are stored, and a new coordinator counts each as just renewed (rule 83).
//
// Service.mu guards it. A request that writes also holds writers, from reading the stored offsets until its write has
// ended.
type groupState struct {
	tenure  groupcoord.Tenure
	memory  clientmem.Share
	bytes   int64
	usedAt  host.Time
	reports map[int32]report
	changed host.Cond

	writers host.Semaphore             // a read-write lock; see request.writerPermits
	locks   map[forward.Partition]lock // the locks changed in this tenure; lockOf reads the others from stored offsets
	overlap overlap
	// doubtful is set once a write has failed. It may yet take effect, so no later one is skipped as needless.
	doubtful bool
}

// stateOf fails unless this broker coordinates the group.
func (s *Service) stateOf(id string) (*groupState, error) {
	tenure, err := s.deps.Groups.Tenure(id)
	if err != nil {
		return nil, notCoordinator(err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	g := s.coordinated[id]
	if g == nil || g.tenure.Since < tenure.Since {
		g = &groupState{tenure: tenure, reports: map[int32]report{}, locks: map[forward.Partition]lock{}}
		g.memory = s.deps.Memory.For(clientmem.OwnerOf(tenant.Of(id)), clientmem.OwnerOf(id))
		if !g.grow(groupBytes) {
			return nil, errFull
		}
		g.changed.Init(s.h, &s.mu)
		g.writers.Init(s.h, exclusivePermits)
		s.coordinated[id] = g
		s.h.Go(s.deps.Supervisor.Root, "remoting.group", func(sc *host.Scope) { s.forgetWhenIdle(sc, id, g) })
	}
	g.usedAt = s.h.Now()
	return g, nil
}

func notCoordinator(err error) error { return replica.Explain(replica.ErrNotLeader, err.Error()) }

func (g *groupState) grow(bytes int) bool {
	if bytes > 0 && !g.memory.Fits(int64(bytes)) {
		return false
	}
	g.bytes += int64(bytes)
	g.memory.Add(int64(bytes))
	return true
}

// forgetWhenIdle waits until every request has ended and every lock has expired.
func (s *Service) forgetWhenIdle(sc *host.Scope, id string, g *groupState) {
	const idle = 2 * lockTime
	s.mu.Lock()
	defer s.mu.Unlock()
	for sc.Err() == nil && s.h.Now().Sub(g.usedAt) < idle {
		_ = g.changed.Wait(sc, g.usedAt.Add(idle)) // the loop tests every reason
	}
	g.memory.Add(-g.bytes)
	if s.coordinated[id] == g {
		delete(s.coordinated, id)
	}
}

// members returns the sorted client ids of all brokers' reports. It also deletes the reports that have expired.
func (g *groupState) members(now host.Time) (members []string) {
	for _, broker := range slices.Sorted(maps.Keys(g.reports)) {
		r := g.reports[broker]
		if now < r.expires {
			members = append(members, r.members...)
		} else {
			g.grow(-entryBytes * len(r.members))
			delete(g.reports, broker)
		}
	}
	slices.Sort(members)
	return slices.Compact(members)
}

func (s *Service) serveReport(sc *host.Scope, r *request) ([]string, error) {
	// If the group is beyond its tenant's limit, it could not commit. Refusing the list of members keeps its consumers
	// from taking any queues.
	if err := s.withinLimit(r.group, func() error { return nil }); err != nil {
		return nil, err
	}
	until := s.h.Now().Add(r.wait)
	for sc.Err() == nil {
		g, err := s.stateOf(r.group)
		if err != nil {
			return nil, err
		}
		if members, done, err := s.pollMembers(sc, g, r, until); done {
			return members, err
		}
	}
	return nil, sc.Err()
}

// pollMembers records the report, unless it has a newer one from that broker. It returns the members with done set once
// they differ from those that the sender knows, or until has passed, but in a cluster not before gatherTime. Otherwise
// it waits for at most tenureCheck, and the caller calls it again.
func (s *Service) pollMembers(
	sc *host.Scope, g *groupState, r *request, until host.Time,
) (_ []string, done bool, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.h.Now()
	old := g.reports[r.broker]
	if cmp.Or(cmp.Compare(r.report.epoch, old.epoch), cmp.Compare(r.report.number, old.number)) > 0 {
		if !g.grow(entryBytes * (len(r.report.members) - len(old.members))) {
			return nil, true, errFull
		}
		r.report.expires = now.Add(reportTime)
		g.reports[r.broker] = r.report
		if !slices.Equal(old.members, r.report.members) {
			g.changed.Broadcast()
		}
	}
	members := g.members(now)
	gathered := !s.deps.Member.Failover() || now.Sub(g.tenure.Since) >= gatherTime
	if gathered && (now >= until || digest(members) != r.known) {
		return members, true, nil
	}
	_ = g.changed.Wait(sc, now.Add(tenureCheck)) // the caller tests every reason
	return nil, false, nil
}

// LocalMembers returns the members of a group that this broker coordinates, and none of any other.
func (s *Service) LocalMembers(id string) []string {
	tenure, err := s.deps.Groups.Tenure(id)
	s.mu.Lock()
	defer s.mu.Unlock()
	if g := s.coordinated[id]; err == nil && g != nil && g.tenure == tenure {
		return g.members(s.h.Now())
	}
	return nil
}
