package workload

import (
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/spec"
)

// unavailableCodes are the answers of a cluster that does not serve.
var unavailableCodes = []int16{
	codeServerError, codeLeaderNotAvail, codeNotLeader, codeTimedOut, codeNetwork, codeLoading, codeNoCoordinator,
	codeNotCoordinator, codeTooFewReplicas, codeStorage, codeFencedEpoch, codeUnknownLeader, codeRebootstrap,
}

const codeServerError = -1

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
	if c.period.forbidsTimeouts() {
		return max(c.timeout, requestTimeout)
	}
	return c.timeout
}

// judgeFailure is called when a connection could not be made, or gave no answer to a request.
func (c *wireClient) judgeFailure(what string, err error) {
	judged := c.period.lasts()
	if errors.Is(err, host.ErrTimeout) {
		judged = c.period.forbidsTimeouts() && !waitsForMembers(what)
	}
	if !judged {
		return
	}
	// A broker can refuse a batch with acks=0 only by closing its connection.
	isRefused := func(op check.Op) bool { return c.period.c.awaitsOperator(op.Partition) }
	if !slices.ContainsFunc(c.line.unacknowledged, isRefused) {
		c.period.fail("the %s of client %s to %s failed: %w", what, c.id, c.line.addr, err)
	}
}

func waitsForMembers(api string) bool {
	return api == kmsg.JoinGroup.Name() || api == kmsg.SyncGroup.Name()
}

// judgeAnswer is called with each response.
func (c *wireClient) judgeAnswer(req kmsg.Request, resp kmsg.Response) {
	if !c.period.forbidsTimeouts() {
		return
	}
	crowd := c.period.c
	crowd.exercised.Add(WorkCalmRequests, 1)
	c.eachRefusal(reflect.ValueOf(resp).Elem(), check.Partition{}, func(p check.Partition, code int16) {
		if log, coordinated := crowd.coordinatorLogOf(req); coordinated {
			p = log
		}
		if (c.period.lasts() || code == codeTimedOut) && !crowd.awaitsOperator(p) {
			c.period.fail("%s refused the %s of client %s with error code %d (%s)", c.line.addr,
				kmsg.NameForKey(resp.Key()), c.id, code, p)
		}
	})
}

// eachRefusal visits the unavailableCodes at any depth of a response, with the partition that each is about, if any.
func (c *wireClient) eachRefusal(v reflect.Value, p check.Partition, visit func(check.Partition, int16)) {
	if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Struct {
		for i := range v.Len() {
			c.eachRefusal(v.Index(i), p, visit)
		}
	}
	if v.Kind() != reflect.Struct {
		return
	}
	if name := reflect.Indirect(v.FieldByName("Topic")); name.IsValid() {
		p.Topic = name.String()
	}
	if id := v.FieldByName("TopicID"); id.IsValid() && p.Topic == "" && c.guide != nil {
		p.Topic = c.guide.names[id.Interface().([16]byte)]
	}
	if index := v.FieldByName("Partition"); index.IsValid() {
		p.Index = int32(index.Int())
	}
	if field := v.FieldByName("ErrorCode"); field.IsValid() && slices.Contains(unavailableCodes, int16(field.Int())) {
		visit(p, int16(field.Int()))
	}
	for i := range v.NumField() {
		c.eachRefusal(v.Field(i), p, visit)
	}
}

// wakeWithin is how soon a fetch that waits at the end of a log returns, once another client has learned of a record
// there. It is far above any latency of a calm period.
const wakeWithin = 500 * time.Millisecond

// pollEnds waits at a last stable offset, and then at the end of each partition in turn. A lost wake-up loses nothing,
// and shows only as a delay, which the other clients would not meet because they are seldom at the end.
func (p *judgedPeriod) pollEnds(a *actor, sc *host.Scope) {
	const wait = 3 * wakeWithin
	if payments := txnPartitions[0]; p.c.history.Transactions != nil && p.lasts() {
		if stable, ok := a.listOffset(sc, payments, -1, readCommittedLevel); ok {
			// It waits at a later offset if that one has been trimmed meanwhile.
			if read, ok := a.fetchAtReadCommitted(sc, payments, stable, 1, host.Time(wait), nil); ok {
				p.judgeWake(payments, spec.Marks{Start: spec.None, Stable: read.From, End: spec.None})
			}
		}
	}
	for index := int32(0); index < p.c.settings.Partitions && p.lasts(); index++ {
		// judgeAnswer decides whether these requests may fail.
		if end, err := a.sendListOffsets(sc, topicName, index, -1); err == nil && end.ErrorCode == 0 {
			_, _ = a.sendFetch(sc, topicName, index, end.Offset, 1, int32(wait.Milliseconds()))
			p.judgeWake(check.Partition{Topic: topicName, Index: index}, spec.EndAt(end.Offset))
		}
	}
}

// judgeWake is called when a fetch returns that has waited at some mark.
func (p *judgedPeriod) judgeWake(partition check.Partition, waitedAt spec.Marks) {
	if !p.lasts() {
		return
	}
	p.c.exercised.Add(workCalmPolls, 1)
	now := p.c.w.Now()
	if v := p.c.stateJudge.partition(partition).told.Fresh(int64(now)-int64(wakeWithin), waitedAt); v != nil {
		p.fail("a fetch of %s waited until %d: %w", partition, now, v)
	}
}

// coordinatorLogOf returns the partition that stores the group of a request, if it has one.
func (c *Crowd) coordinatorLogOf(req kmsg.Request) (log check.Partition, coordinated bool) {
	group := groupOf(req)
	if find, finds := req.(*kmsg.FindCoordinatorRequest); finds {
		group = find.CoordinatorKey
	}
	return c.logOfGroup(group), group != ""
}
