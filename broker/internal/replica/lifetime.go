package replica

import (
	"github.com/weirmq/weir/broker/internal/replica/compaction"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal/stream"
)

// SetLifetime has compaction remove the expired records of the topic with a name, in every tenant's namespace. Call it
// when Reserve may be called.
func (ts *Topics) SetLifetime(name string, lifetime compaction.Lifetime) {
	if ts.lifetimes == nil {
		ts.lifetimes = map[string]compaction.Lifetime{}
	}
	ts.lifetimes[name] = lifetime
}

// lifetimeOf returns nil for a topic whose records do not expire by themselves.
func (ts *Topics) lifetimeOf(name string) compaction.Lifetime {
	return ts.lifetimes[tenant.Of(name).Strip(name)]
}

// survey gives a partition's tracker the lifetimes of the records that it has not seen. c has no plan yet.
func (t *compactionTask) survey(sc *host.Scope, c *partCleaning, v *compaction.View) error {
	tracker := c.p.tracker()
	c.sc = sc
	c.plan.Cleaned = v.Cleaned
	c.scanner = t.ps.storage.Engine.NewScanner([]stream.ScanRange{{ID: c.p.ID, From: tracker.Unsurveyed(v), To: v.Limit}})
	defer c.scanner.Close()
	return tracker.Survey(v, c.plan.Spans, c)
}
