package workload

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// Storms of faults alternate with calm periods, and the same clients keep running. A calm period has no fault, so its
// check, liveness:Service, needs no excuse for one:
//
//   - Once the cluster has had its time to settle, no connection is closed, no node logs an error, every request is
//     answered within requestTimeout, and no answer says that a leader, a coordinator or the storage is unavailable.
//     Only a member's JoinGroup or SyncGroup may take longer, because it waits for the other members. A fetch that
//     waits for a record returns when that is acknowledged.
//   - By the period's end, every client has finished what it began before that time, every transaction that was open
//     when the period began has ended, each partition of the consumer group has one consumer, and every
//     request that timed out in the storm has been answered, or its connection has ended.
//   - A period may go on with moves of partitions, which are no faults. Brokers then refuse some requests, but none
//     times out.
//
// The partitions that had a range in a corrupt WAL may refuse their clients until the operator accepts the loss.

const (
	oracleService = "liveness:Service"

	// calmJudged is the rest of a calm period. A request that is sent in its first two seconds also times out in it.
	calmJudged = 5 * time.Second

	// WorkCalmPeriods counts the calm periods that were judged to their end.
	WorkCalmPeriods = "calm periods judged"
	// WorkCalmRequests counts the requests that were judged in them.
	WorkCalmRequests = "requests judged in calm periods"
	workCalmPolls    = "long polls judged in calm periods"
)

// Calm is a period without faults.
type Calm struct {
	At     time.Duration `json:"at_ns"`     // since the clients began
	Settle time.Duration `json:"settle_ns"` // how long the cluster has to recover from the storm
	// Moves is for how long partitions move after the judged time, before the faults resume.
	Moves time.Duration `json:"moves_ns,omitempty"`
}

// End returns when the faults resume.
func (c Calm) End() time.Duration { return c.At + c.Settle + calmJudged + c.Moves }

// calmAt returns the calm period that a time since the clients began is in.
func (s *Settings) calmAt(at time.Duration) (calm Calm, found bool) {
	i := slices.IndexFunc(s.Calms, func(c Calm) bool { return c.At <= at && at < c.End() })
	if i < 0 {
		return Calm{}, false
	}
	return s.Calms[i], true
}

// AllowsMoves reports whether a partition may move at a time since the clients began.
func (s *Settings) AllowsMoves(at time.Duration) bool {
	return !slices.ContainsFunc(s.Calms, func(c Calm) bool { return c.At <= at && at < c.End()-c.Moves })
}

// StormLeft returns for how long a fault that begins at a time since the clients began may last. It is 0 in a calm
// period.
func (s *Settings) StormLeft(at time.Duration) time.Duration {
	for _, calm := range s.Calms {
		if at < calm.End() {
			return max(0, calm.At-at)
		}
	}
	return s.Duration + s.Overtime
}

func (s *Settings) validateCalms() error {
	next := time.Duration(0)
	for _, calm := range s.Calms {
		if calm.At < next || calm.Settle <= 0 || calm.Moves < 0 || s.Cluster == nil {
			return fmt.Errorf("calms: each needs a cluster, a positive settle_ns and no negative moves_ns, and must begin at "+
				"least %v and moves_ns after the previous one has settled", calmJudged)
		}
		next = calm.End()
	}
	return nil
}

// judgedPeriod is the part of a calm period in which every request must be served.
type judgedPeriod struct {
	c                     *Crowd
	calmFrom, from, until host.Time
	movesUntil            host.Time
}

// planCalms schedules calm periods, at the instant at which the clients begin.
func (c *Crowd) planCalms(calms ...Calm) {
	for _, calm := range calms {
		if calm.End() > c.settings.Duration { // the shrinker has shortened the run
			return
		}
		p := &judgedPeriod{c: c, calmFrom: c.began.Add(calm.At), movesUntil: c.began.Add(calm.End())}
		p.from = p.calmFrom.Add(calm.Settle)
		p.until = p.from.Add(calmJudged)
		sim.AddCalmPeriod(c.w, p.calmFrom, p.movesUntil)
		c.judgedPeriods = append(c.judgedPeriods, p)
		c.w.After(host.Time(calm.At), p.begin)
		c.w.After(p.until-c.w.Now(), p.auditLoans)
	}
}

// isCalm reports whether clients must behave, because a calm period is under way.
func (c *Crowd) isCalm() bool { return sim.StormLeft(c.w) == 0 }

// lasts reports whether requests are judged now. p may be nil.
func (p *judgedPeriod) lasts() bool {
	return p != nil && p.from <= p.c.w.Now() && p.c.w.Now() < p.until
}

// forbidsTimeouts is lasts, and also true while the period's partitions move.
func (p *judgedPeriod) forbidsTimeouts() bool {
	return p != nil && p.from <= p.c.w.Now() && p.c.w.Now() < p.movesUntil
}

// awaitsOperator reports whether a partition has a range in a corrupt WAL, and nobody has accepted the loss yet. A move
// that was under way may have opened that range after the corruption.
func (c *Crowd) awaitsOperator(p check.Partition) (awaits bool) {
	if c.acceptedLosses != nil || c.extent.ranges == nil {
		return false
	}
	c.metadata(func(s *metadata.State) {
		topic, _ := s.TopicByName(p.Topic)
		partition, _ := s.Partition(topic.ID, p.Index)
		stream, _ := s.Stream(partition.Stream)
		awaits = slices.ContainsFunc(stream.Ranges, func(r metadata.Range) bool { return c.extent.wasHit(r.WAL) })
	})
	return awaits
}

func (p *judgedPeriod) fail(format string, args ...any) {
	calmFor := p.c.w.Now().Sub(p.calmFrom)
	p.c.fail(oracleService, "%v after the last fault: %w\n%s", calmFor.Round(time.Millisecond),
		fmt.Errorf(format, args...), p.c.state())
}

// judgeLog is sim.Hooks.OnLog. A cluster that has settled has no error to report.
func (c *Crowd) judgeLog(machine string, r slog.Record) {
	i := slices.IndexFunc(c.judgedPeriods, (*judgedPeriod).lasts)
	if i < 0 || r.Level < slog.LevelError {
		return
	}
	var about check.Partition
	for attr := range r.Attrs {
		switch {
		case attr.Key == "topic":
			about.Topic = attr.Value.String()
		case attr.Key == "partition" && attr.Value.Kind() == slog.KindInt64:
			about.Index = int32(attr.Value.Int64())
		}
	}
	c.w.After(0, func() { // the task that logs may hold the lock of the metadata
		if !c.awaitsOperator(about) {
			c.judgedPeriods[i].fail("%s logs the error %q", machine, r.Message)
		}
	})
}

// begin is called when the faults end. It starts the task that judges the period's end.
func (p *judgedPeriod) begin() {
	written := map[check.Partition]int64{}
	if h := p.c.history.Transactions; h != nil {
		for i := range h.Txns {
			for _, w := range h.Txns[i].Writes {
				written[w.Partition] = max(written[w.Partition], w.Offset+1)
			}
		}
	}
	p.c.w.Machine(coreClients).Host().Go(nil, "client.calm", func(sc *host.Scope) {
		a := p.c.newActor(p.c.w.Machine(coreClients).Host(), progressID)
		defer a.wire.drop()
		for p.c.w.Now() < p.from {
			p.c.unanswered.dropAnswered()
			if a.h.Sleep(sc, min(time.Second, p.from.Sub(p.c.w.Now()))) != nil {
				return
			}
		}
		p.awaitRecovery(a, sc, written)
		if a.wire.zone == nil { // a zone route may go through the store
			p.pollEnds(a, sc)
		}
	})
}

// awaitRecovery fails the run unless there is a moment in the period at which nothing is left of the storm.
func (p *judgedPeriod) awaitRecovery(a *actor, sc *host.Scope, written map[check.Partition]int64) {
	const every = 100 * time.Millisecond
	for p.lasts() {
		a.enterCalm(sc)
		left := errors.Join(p.busyClient(), a.openTransaction(sc, written), p.unconsumedPartition(), p.c.unanswered.oldest())
		switch {
		case left == nil:
			p.c.exercised.Add(WorkCalmPeriods, 1)
			return
		case p.c.w.Now().Add(2*every) >= p.until:
			p.fail("%w", left)
			return
		case a.h.Sleep(sc, every) != nil:
			return
		}
	}
}

// busyClient names a client that is still in an operation which it began before the period.
func (p *judgedPeriod) busyClient() error {
	isRefused := func(b Batch) bool { return p.c.awaitsOperator(check.Partition{Topic: topicName, Index: b.Partition}) }
	for _, a := range p.c.actors {
		if a.doing != nil && a.wire.period != p && !slices.ContainsFunc(a.doing.Batches, isRefused) {
			return fmt.Errorf("client %d has not finished its %s", a.id, a.doing.Kind)
		}
	}
	return nil
}

// openTransaction names a partition whose last stable offset is below what was written before the calm.
func (a *actor) openTransaction(sc *host.Scope, written map[check.Partition]int64) error {
	for _, p := range txnPartitions {
		if written[p] == 0 {
			continue
		}
		if stable, _ := a.listOffset(sc, p, -1, readCommittedLevel); stable < written[p] {
			return fmt.Errorf("the transaction at offset %d of %s has not ended", stable, p)
		}
		delete(written, p)
	}
	return nil
}

// unconsumedPartition says why a consumer group has not converged.
func (p *judgedPeriod) unconsumedPartition() error {
	// A shrunk plan may have no operation left that would keep a member polling.
	hasStopped := func(a *actor) bool { return a.role == RoleConsumer && a.doing == nil }
	for _, f := range p.c.features {
		if g, isGroup := f.run.(*consumerGroupRun); isGroup && !slices.ContainsFunc(p.c.actors, hasStopped) {
			if err := g.unconverged(); err != nil {
				return fmt.Errorf("group %s has not converged: %w", consumerGroupID, err)
			}
		}
	}
	return nil
}

// pollWhileCalm keeps a member in its group until the calm period ends. It also finishes adding the partitions that
// the storm has left in doubt.
func (m *groupConsumer) pollWhileCalm(a *actor, sc *host.Scope, rng *rand.Rand) {
	m.heard = false
	m.releaseIn = 1
	a.wire.timeout = requestTimeout
	for a.c.isCalm() && a.h.Sleep(sc, consumerInterval) == nil {
		a.enterCalm(sc)
		for i := range m.g.topics {
			m.g.topics[i].finish(a, sc)
		}
		m.poll(a, sc, rng, false)
	}
}
