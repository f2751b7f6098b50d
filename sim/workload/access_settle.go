package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

const markerPrefix = "marker-"

// eventually is Crowd.eventually for a client whose connections end with each attempt.
func (r *accessRun) eventually(what string, attempt func(*accessClient) error) error {
	return r.c.eventually(what, func(a *actor, sc *host.Scope) error {
		k := &accessClient{r, a, sc, stream(r.c.plan.Seed, "access check", int32(len(r.dialedConns))), adminMachine}
		r.conns = map[connKey]*brokerConn{}
		defer k.closeAll(len(r.dialedConns))
		return attempt(k)
	})
}

func (k *accessClient) closeAll(from int) {
	for _, c := range k.dialedConns[from:] {
		c.wire.drop()
	}
}

// settle requires that a quota change ends a long throttle, and then stores the marker: ACLs whose effect shows that a
// broker has every earlier change.
func (r *accessRun) settle() error {
	r.history.FaultyClocks = r.faultyClocks()
	if err := r.eventually("end a throttle by changing its quota", (*accessClient).liftThrottle); err != nil {
		return err
	}
	return r.eventually("create an ACL", func(k *accessClient) error {
		allow := check.ACL{
			Resource: check.OnTransactionalID, Pattern: check.PatternPrefixed, Name: markerPrefix,
			Principal: "User:" + auditorUser, Host: "*", Operation: check.MayDescribe, Permission: check.Allow,
		}
		deny := allow
		deny.Pattern, deny.Name, deny.Permission = check.PatternLiteral, check.DeniedMarker, check.Deny
		if c := k.conn(k.anyBroker(), ""); c == nil || !k.change(c, k.createACLs([]check.ACL{allow, deny}))() {
			return errors.New("not acknowledged")
		}
		r.markedAt = r.stamp(k.a.now())
		return nil
	})
}

func (k *accessClient) liftThrottle() error {
	if !k.ready && !k.prepare() {
		return errors.New("the topics, users and quotas could not be created")
	}
	broker := k.anyBroker()
	for round := range 3 {
		if !k.tryPrecedence(broker, round) {
			return errors.New("a request got no response, or its quotas were not set")
		}
	}
	setRate := func(rate float64) bool {
		c, entry := k.conn(broker, ""), quotaEntry(check.ThrottledUser, k.a.wire.id, check.ProducerByteRate, rate)
		return c != nil && k.change(c, k.alterQuotas([][]check.AccessEntry{{entry}}, false))()
	}
	if !setRate(1) {
		return errors.New("the quota was not set")
	}
	c := k.conn(broker, check.ThrottledUser)
	if c == nil || !k.meter(c, false)().Answered {
		return errors.New("the first request got no response")
	}
	if !k.tryReconnecting(broker) {
		return errors.New("a request on a new connection got no response, or its quota was not set")
	}
	if !setRate(pick(k.rng, 0, unlimitedRate)) {
		return errors.New("the quota was not changed")
	}
	if !k.meter(c, false)().Answered {
		return errors.New("the request after the change got no response")
	}
	k.c.exercised.Add(WorkThrottleLifted, 1)
	return nil
}

// tryReconnecting tries to get past the overdrawn produce quota on a new connection, and past a fetch quota too.
func (k *accessClient) tryReconnecting(broker string) bool {
	entry := quotaEntry(check.ThrottledUser, k.a.wire.id, check.ConsumerByteRate, 1)
	if c := k.conn(broker, ""); c == nil || !k.change(c, k.alterQuotas([][]check.AccessEntry{{entry}}, false))() {
		return false
	}
	for _, fetch := range []bool{false, true, true} {
		if !k.meterOnce(broker, check.ThrottledUser, k.a.wire.id, fetch).Answered {
			return false
		}
	}
	return true
}

// tryPrecedence gives some of the entities that match a client a rate of their own, so small that the throttle time of
// one request shows which applies. The working clients cannot wait out such throttles.
func (k *accessClient) tryPrecedence(broker string, round int) bool {
	var entities [][]check.AccessEntry
	for _, user := range []string{check.ThrottledUser, check.DefaultEntity, ""} {
		for _, id := range []string{k.a.wire.id, check.DefaultEntity, ""} {
			rate := pick(k.rng, 0, 0, float64(2+len(entities)+8*round))
			if user != "" || id != "" {
				entities = append(entities, []check.AccessEntry{quotaEntry(user, id, check.ProducerByteRate, rate)})
			}
		}
	}
	if c := k.conn(broker, ""); c == nil || !k.change(c, k.alterQuotas(entities, false))() {
		return false
	}
	c := k.conn(broker, check.ThrottledUser)
	if c == nil {
		return false
	}
	defer c.wire.drop()
	return k.meter(c, false)().Answered
}

// readBack requires every live broker to enforce the marker, and records its tables and some of its decisions.
func (r *accessRun) readBack() error {
	if r.markedAt == 0 {
		return nil
	}
	var audited []string
	return r.eventually("have every broker enforce the last ACLs", func(k *accessClient) error {
		resp, err := k.a.wire.do(k.sc, emptyMetadataRequest())
		if err != nil {
			return err
		}
		brokers := resp.(*kmsg.MetadataResponse).Brokers
		for _, b := range brokers {
			broker := k.a.wire.zone.machineAt(hostPort(b.Host, b.Port))
			if slices.Contains(audited, broker) {
				continue
			}
			if err := k.audit(broker); err != nil {
				return fmt.Errorf("%s: %w", broker, err)
			}
			audited = append(audited, broker)
		}
		if len(brokers) == 0 {
			return errors.New("no broker is live")
		}
		return nil
	})
}

func (k *accessClient) audit(broker string) error {
	c := k.conn(broker, auditorUser)
	if c == nil {
		return errors.New("the auditor cannot log in")
	}
	sync := check.AccessSync{Broker: broker, Since: k.markedAt, At: k.stamp(k.a.now())}
	// This comes before DescribeAcls, which makes the broker catch up.
	if !k.enforcesMarker(c) {
		_ = k.a.h.Sleep(k.sc, 200*time.Millisecond) // the next attempt sees a cancellation
		return errors.New("it does not enforce them")
	}
	k.history.Syncs = append(k.history.Syncs, sync)
	for _, user := range restrictedUsers {
		if c := k.conn(broker, user); c != nil {
			k.newProbe().try(c, kmsg.Metadata)
		}
	}
	for _, table := range []check.AccessTable{check.Users, check.ACLs, check.Quotas} {
		c := k.conn(broker, "")
		if c == nil || !k.describe(c, check.AccessFilter{AccessKey: check.AccessKey{Table: table}}) {
			return fmt.Errorf("it does not list its %s", table)
		}
	}
	k.c.exercised.Add(WorkAccessEnforced, 1)
	return nil
}

func (k *accessClient) enforcesMarker(c *brokerConn) bool {
	decide := func(id string) []check.Decision {
		p := &probeRequest{accessClient: k, decision: check.Decision{TransactionalID: id}}
		return p.send(c, p.build(kmsg.DescribeTransactions))
	}
	allowed, denied := decide(markerPrefix+"allowed"), decide(check.DeniedMarker)
	if len(allowed) == 0 || len(denied) == 0 || allowed[0].Denial != 0 || denied[0].Denial == 0 {
		return false
	}
	k.history.Decisions = append(k.history.Decisions, allowed[0], denied[0])
	return true
}
