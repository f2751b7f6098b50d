package kafka

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
)

var groupCreatingAPIs = []kmsg.Key{
	kmsg.JoinGroup, kmsg.ConsumerGroupHeartbeat, kmsg.ShareGroupHeartbeat, kmsg.StreamsGroupHeartbeat,
	kmsg.OffsetCommit, kmsg.TxnOffsetCommit, kmsg.AlterShareGroupOffsets,
}

// groupLimit keeps tenants within their number of groups on this broker.
type groupLimit struct {
	refusals stats.LogLimiter

	turn     host.Semaphore // guards creating; no mutex, because listing groups reads the fence
	creating []string       // the group of each admitted request that has not finished
}

func (l *groupLimit) init(h host.Host) {
	l.refusals = stats.LogLimiter{Lines: 10, Interval: 10 * time.Second}
	l.turn.Init(h, 1)
}

// withinGroupLimit wraps a handler, so that a request that would take a tenant over its limit of groups fails with
// POLICY_VIOLATION.
func withinGroupLimit(handler finish) finish {
	return func(s *Server, sc *host.Scope, c *call) (reply, error) {
		t := c.identity.Tenant()
		if t == nil || t.Limits[tenant.Groups] == 0 {
			return handler(s, sc, c)
		}
		id, epoch := textOf(fieldOf(c.req, "Group", "GroupID")), fieldOf(c.req, "MemberEpoch")
		if epoch.IsValid() && epoch.Int() != 0 || !s.Groups.Lacks(id) { // of heartbeats, only a join creates a group
			return handler(s, sc, c)
		}
		if err := s.groupLimit.admit(s, t, id); err != nil {
			code, text := describeError(err)
			resp := errorResponse(c.req, code)
			if message := fieldOf(resp, "ErrorMessage"); message.IsValid() && text != "" {
				*message.Addr().Interface().(**string) = &text
			}
			return encode(c, resp), nil
		}
		defer s.groupLimit.finish(id)
		return handler(s, sc, c)
	}
}

// WithinGroupLimit is withinGroupLimit for another protocol's request, which create serves. t may be nil.
func WithinGroupLimit(s *Server, t *tenant.Tenant, id string, create func() error) error {
	if t == nil || t.Limits[tenant.Groups] == 0 || !s.Groups.Lacks(id) {
		return create()
	}
	if err := s.groupLimit.admit(s, t, id); err != nil {
		return err
	}
	defer s.groupLimit.finish(id)
	return create()
}

func (l *groupLimit) admit(s *Server, t *tenant.Tenant, id string) error {
	_ = l.turn.Acquire(nil, 1) // it has no scope to fail by
	defer l.turn.Release(1)
	ids, err := s.Groups.IDs(string(t.Namespace))
	if err != nil {
		return err
	}
	for _, other := range l.creating {
		if t.Namespace.Owns(other) {
			ids = append(ids, other)
		}
	}
	slices.Sort(ids)
	if slices.Contains(ids, id) || int64(len(slices.Compact(ids))) < t.Limits[tenant.Groups] {
		l.creating = append(l.creating, id)
		return nil
	}
	reason := t.Refusal(tenant.Groups, "groups on each broker", "delete unused groups")
	if suppressed, ok := l.refusals.Admit(s.h.Now()); ok { // most of these responses have no field for a message
		s.h.Log().Warn("refused a new group", "reason", reason, "suppressed", suppressed)
	}
	return replica.Explain(access.ErrTenantLimit, reason)
}

func (l *groupLimit) finish(id string) {
	_ = l.turn.Acquire(nil, 1) // it has no scope to fail by
	defer l.turn.Release(1)
	at := slices.Index(l.creating, id)
	l.creating = slices.Delete(l.creating, at, at+1)
}
