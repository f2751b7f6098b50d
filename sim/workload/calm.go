package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
)

// Storms of faults alternate with calm periods, and the same clients keep running. A calm period has no fault, so its
// check, liveness:Service, has no excuse:
//
//   - Once the cluster has had its time to settle, no connection is closed, every request is answered within
//     requestTimeout, and no answer says that a leader, a coordinator or the storage is unavailable. Only a member's
//     JoinGroup or SyncGroup may take longer, because it waits for the other members.
//   - By the period's end, every client has finished what it began before that time, every transaction that was open
//     when the period began has ended, and each partition of the consumer group has one consumer.

const (
	oracleService = "liveness:Service"

	// calmJudged is the rest of a calm period. A request that is sent in its first two seconds also times out in it.
	calmJudged = 5 * time.Second

	// WorkCalmPeriods counts the calm periods that were judged to their end.
	WorkCalmPeriods = "calm periods judged"
	// WorkCalmRequests counts the requests that were judged in them.
	WorkCalmRequests = "requests judged in calm periods"
)

// unavailableCodes are the answers of a cluster that does not serve.
var unavailableCodes = []int16{
	codeServerError, codeLeaderNotAvail, codeNotLeader, codeTimedOut, codeNetwork, codeLoading, codeNoCoordinator,
	codeNotCoordinator, codeTooFewReplicas, codeStorage, codeFencedEpoch, codeUnknownLeader, codeRebootstrap,
}

const codeServerError = -1

// Calm is a period without faults.
type Calm struct {
	At     time.Duration `json:"at_ns"`     // since the clients began
	Settle time.Duration `json:"settle_ns"` // how long the cluster has to recover from the storm
}

// End returns when the faults resume.
func (c Calm) End() time.Duration { return c.At + c.Settle + calmJudged }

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
		if calm.At < next || calm.Settle <= 0 || s.Cluster == nil {
			return fmt.Errorf("calms: each needs a cluster and a positive settle_ns, and must begin at least %v after the "+
				"previous one has settled", calmJudged)
		}
		next = calm.End()
	}
	return nil
}

// judgedPeriod is the part of a calm period in which every request must be served.
type judgedPeriod struct {
	c                     *Crowd
	calmFrom, from, until host.Time
}

// planCalms schedules calm periods, at the instant at which the clients begin.
func (c *Crowd) planCalms(calms ...Calm) {
	for _, calm := range calms {
		if calm.End() > c.settings.Duration { // the shrinker has shortened the run
			return
		}
		p := &judgedPeriod{c, c.began.Add(calm.At), c.began.Add(calm.At + calm.Settle), c.began.Add(calm.End())}
		sim.AddCalmPeriod(c.w, p.calmFrom, p.until)
		c.judgedPeriods = append(c.judgedPeriods, p)
		c.w.After(host.Time(calm.At), p.begin)
	}
}

// isCalm reports whether clients must behave, because a calm period is under way.
func (c *Crowd) isCalm() bool { return sim.StormLeft(c.w) == 0 }

// lasts reports whether requests are judged now. p may be nil. A corruption is a fault until its loss is accepted.
func (p *judgedPeriod) lasts() bool {
	return p != nil && p.from <= p.c.w.Now() && p.c.w.Now() < p.until && (!p.c.damaged || p.c.acceptedLosses != nil)
}

func (p *judgedPeriod) fail(format string, args ...any) {
	calmFor := p.c.w.Now().Sub(p.calmFrom)
	p.c.fail(oracleService, "%v after the last fault: %w\n%s", calmFor.Round(time.Millisecond),
		fmt.Errorf(format, args...), p.c.state())
}

// enterCalm is called between a client's requests. When a judged period has begun, the client catches up with what a
// real one would have learned in the background: which connections the storm has closed, and who leads what.
func (a *actor) enterCalm(sc *host.Scope) {
	i := slices.IndexFunc(a.c.judgedPeriods, (*judgedPeriod).lasts)
	if i < 0 || a.wire.period == a.c.judgedPeriods[i] {
		return
	}
	period := a.c.judgedPeriods[i]
	a.wire.timeout = requestTimeout
	a.wire.slow = 0
	if a.wire.library != (library{}) {
		a.wire.drop() // a connection that is older than a failover may get its hint, which is a refusal, a minute later
	}
	for _, l := range a.wire.lines {
		if err := a.wire.ping(sc, l); errors.Is(err, host.ErrTimeout) && period.lasts() {
			period.fail("client %d got no answer from %s on an open connection", a.id, l.addr)
		}
	}
	a.wire.period = period
	clear(a.wire.guide.groups)
	a.wire.refresh(sc)
}

// ping sends a request on a connection that seems to be open, and hangs up if it is not.
func (c *wireClient) ping(sc *host.Scope, l *line) error {
	if l.conn == nil {
		return nil
	}
	c.line = l
	req := kmsg.NewPtrApiVersionsRequest()
	if err := c.write(req); err != nil {
		return err
	}
	_, err := c.receive(sc, req)
	return err
}

// patience returns how long the client waits for an answer. A hasty client must not take its own haste for a stall.
func (c *wireClient) patience() host.Time {
	if c.period.lasts() {
		return max(c.timeout, requestTimeout)
	}
	return c.timeout
}

// judgeFailure is called when a connection could not be made, or gave no answer to a request.
func (c *wireClient) judgeFailure(what string, err error) {
	waitsForMembers := what == kmsg.JoinGroup.Name() || what == kmsg.SyncGroup.Name()
	if c.period.lasts() && (!waitsForMembers || !errors.Is(err, host.ErrTimeout)) {
		c.period.fail("the %s of client %s to %s failed: %w", what, c.id, c.line.addr, err)
	}
}

// judgeAnswer is called with each response.
func (c *wireClient) judgeAnswer(resp kmsg.Response) {
	if !c.period.lasts() {
		return
	}
	c.period.c.exercised.Add(WorkCalmRequests, 1)
	if code := unavailableIn(reflect.ValueOf(resp).Elem()); code != 0 {
		c.period.fail("%s refused the %s of client %s with error code %d", c.line.addr, kmsg.NameForKey(resp.Key()),
			c.id, code)
	}
}

// unavailableIn returns the first of unavailableCodes at any depth of a response, or 0.
func unavailableIn(v reflect.Value) int16 {
	switch {
	case v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct:
		for i := range v.Len() {
			if code := unavailableIn(v.Index(i)); code != 0 {
				return code
			}
		}
	case v.Kind() == reflect.Struct:
		if field := v.FieldByName("ErrorCode"); field.IsValid() && slices.Contains(unavailableCodes, int16(field.Int())) {
			return int16(field.Int())
		}
		for i := range v.NumField() {
			if code := unavailableIn(v.Field(i)); code != 0 {
				return code
			}
		}
	}
	return 0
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
		if a.h.Sleep(sc, p.from.Sub(p.calmFrom)) == nil {
			p.awaitRecovery(a, sc, written)
		}
	})
}

// awaitRecovery fails the run unless there is a moment in the period at which nothing is left of the storm.
func (p *judgedPeriod) awaitRecovery(a *actor, sc *host.Scope, written map[check.Partition]int64) {
	const every = 100 * time.Millisecond
	for p.lasts() {
		a.enterCalm(sc)
		left := errors.Join(p.busyClient(), a.openTransaction(sc, written), p.unconsumedPartition())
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
	for _, a := range p.c.actors {
		if a.doing != nil && a.wire.period != p {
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
				return fmt.Errorf("group %s has not converged: %w", g.id, err)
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
