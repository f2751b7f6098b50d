package access

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/access/quota"
	"github.com/weirmq/weir/broker/internal/stats"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// What request_percentage charges, in percent of one core-second. Handlers share their threads and mostly wait, so
// their CPU time is estimated: 50 µs for a request, and 1 ns for each byte of it and its response.
const (
	RequestCost = 100 * 50e-6
	ByteCost    = 100 * 1e-9
)

// QuotaChangesMax bounds the changes of one call of Quotas.Alter, and keeps its metadata command below 1 MiB.
const QuotaChangesMax = 128

// Quotas is the cluster's client quotas, and their usage on this broker by all protocols together.
type Quotas struct {
	deps  Deps
	table atomic.Pointer[quota.Table]

	mu     host.Mutex // guards ledger, and serializes reloading table
	ledger quota.Ledger
}

// Table returns the quotas as of the metadata that requests see. It takes no lock unless they may have changed.
func (q *Quotas) Table() *quota.Table {
	version := q.deps.Topics.EntitiesVersion()
	if t := q.table.Load(); t.Version >= version {
		return t
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.table.Load().Version < version {
		q.deps.Member.Meta.Read(func(state *metadata.State) { q.table.Store(q.table.Load().Reload(state.Entities())) })
	}
	return q.table.Load()
}

// Limits returns the buckets that a table gives a client. They may be used for quota.LimitsValid.
func (q *Quotas) Limits(now host.Time, table *quota.Table, client quota.Client) quota.Limits {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ledger.Limits(now, table, client)
}

// Use returns the largest share that clients have recently used of a quota.
func (q *Quotas) Use() float64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.ledger.Use(q.deps.Supervisor.Host.Now())
}

// CountThrottle adds a throttled request to the metrics.
func (q *Quotas) CountThrottle(k quota.Kind, wait time.Duration) {
	c := q.deps.Counters
	throttled := [...]*stats.Throttled{
		quota.Fetch: &c.FetchThrottled, quota.Produce: &c.ProduceThrottled, quota.Request: &c.RequestThrottled,
	}[k]
	throttled.Requests.Add(1)
	throttled.Nanos.Add(int64(wait))
}

// Pause waits until the given time, but for at most quota.LimitsValid, so that the caller notices a changed quota. It
// returns host.ErrClosed once the broker drains.
func (q *Quotas) Pause(sc *host.Scope, until host.Time) error {
	sup := q.deps.Supervisor
	err := sup.AwaitDraining(sc, min(until, sup.Host.Now().Add(quota.LimitsValid)))
	switch {
	case err == nil:
		return host.ErrClosed
	case !errors.Is(err, host.ErrTimeout) || sc.Err() != nil:
		return err
	}
	return nil
}

// QuotaChange alters the quotas of one entity.
type QuotaChange struct {
	Entity quota.Entity
	Apply  func(quota.Rates) quota.Rates // may be called again if another request changes the entity first
}

// Alter stores changes in one command, and logs them. It does not authorize the client.
func (q *Quotas) Alter(sc *host.Scope, by *Client, changes []QuotaChange) error {
	settings := make([][]metadata.Config, len(changes))
	err := q.deps.Admin.AlterEntities(sc, func(table *metadata.Entities) (list []*metadatapb.Entity, _ error) {
		for i, c := range changes {
			name := c.Entity.String()
			rates := c.Apply(quota.ParseRates(table.Get(quota.EntityKind, name)))
			settings[i] = rates.Settings()
			list = append(list, metadata.NewEntity(quota.EntityKind, name, settings[i]))
		}
		return list, nil
	})
	for i, c := range changes {
		by.LogChange(Change{"AlterQuota", c.Entity.String(), fmt.Sprint(settings[i])}, err)
	}
	return err
}

// resolvedLimits caches a client's buckets, so that it takes the ledger's lock once per quota.LimitsValid.
type resolvedLimits struct {
	quota.Limits
	table *quota.Table
	at    host.Time
}

// bucket returns nil if the client has no quota of that kind.
func (c *Client) bucket(k quota.Kind) (_ *quota.Bucket, now host.Time) {
	q := &c.control.Quotas
	table := q.Table()
	if table.Empty() {
		return nil, 0
	}
	now = q.deps.Supervisor.Host.Now()
	limits := c.limits.Load()
	if limits == nil || limits.table != table || now.Sub(limits.at) >= quota.LimitsValid {
		client := quota.Client{User: c.User(), ID: c.ID, Namespace: c.Namespace}
		limits = &resolvedLimits{q.Limits(now, table, client), table, now}
		c.limits.Store(limits)
	}
	return limits.Limits[k], now
}

// Charge records usage: bytes for quota.Produce and quota.Fetch. It returns for how long the client is throttled.
func (c *Client) Charge(k quota.Kind, units float64) time.Duration {
	b, now := c.bucket(k)
	if b == nil {
		return 0
	}
	wait := max(0, b.Charge(now, units).Sub(now))
	if wait > 0 {
		c.control.Quotas.CountThrottle(k, wait)
	}
	return wait
}

// ChargeRequest charges quota.Request for one request. bytes is the size of the request and its response together.
func (c *Client) ChargeRequest(bytes int) time.Duration {
	return c.Charge(quota.Request, RequestCost+ByteCost*float64(bytes))
}

// Overdrawn returns for how long the client's quota stays overdrawn, or 0. It counts the usage of all clients that
// share the quota. Call it before an operation: otherwise a client could avoid its throttle with a new connection.
func (c *Client) Overdrawn(k quota.Kind) time.Duration {
	b, now := c.bucket(k)
	if b == nil {
		return 0
	}
	return max(0, b.PaidAt().Sub(now))
}

// AwaitQuota waits until the usage so far is paid for, or the quota is raised or removed. Later usage by others does
// not lengthen the wait, so that they cannot starve the client. It fails if sc ends or the broker drains.
func (c *Client) AwaitQuota(sc *host.Scope, k quota.Kind) error {
	b, now := c.bucket(k)
	if b == nil {
		return nil
	}
	for turn, current := b.PaidAt(), b; current == b && now < turn; current, now = c.bucket(k) {
		if err := c.control.Quotas.Pause(sc, turn); err != nil {
			return err
		}
	}
	return nil
}
