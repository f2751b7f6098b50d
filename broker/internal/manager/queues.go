package manager

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// The counts of one page of queues are asked for so many at a time, and for so long in all.
const (
	countsAtOnce = 16
	countTimeout = 3 * time.Second
)

// Queues returns those that a client may describe, without their counts.
func (m *Manager) Queues(sc *host.Scope, client *access.Client) (rows []manage.Queue, _ error) {
	queues := m.deps.Bus.For(client)
	list, err := queues.List(sc, "")
	if err != nil {
		return nil, err
	}
	for _, q := range append(list, bus.DeadLetters(queues).Topics()...) {
		row := queueRow(q)
		if t := m.deps.Topics.ByID(q.ID); t != nil {
			row.Topic = client.Namespace.Strip(t.Name)
		}
		rows = append(rows, row)
	}
	return rows, nil
}

func queueRow(q bus.Info) manage.Queue {
	q.Settings = *q.Effective()
	row := manage.Queue{
		Queue: q.Name, Type: "standard", DeadLetter: q.DeadLetter.Queue,
		Lease: q.Lease.Seconds(), Delay: q.Delay.Seconds(), TTL: q.TTL.Seconds(),
	}
	if q.FIFO {
		row.Type = "FIFO"
	} else if q.Plain {
		row.Type = "RocketMQ"
	}
	if route := q.DeadRoute; route.Enabled && route.Exchange == "" && route.ReplaceKey {
		row.DeadLetter = route.Key // the default exchange routes by queue name
	} else if route.Enabled {
		row.DeadLetter = "exchange:" + route.Exchange
	}
	return row
}

// Count fills in the counts of one page of queues.
func (m *Manager) Count(sc *host.Scope, client *access.Client, rows []manage.Queue) {
	sc, cancel := sc.Child(m.h.Now().Add(countTimeout))
	defer cancel()
	_ = fanout.Each(sc, m.h, len(rows), countsAtOnce, func(sc *host.Scope, i int) error {
		row := &rows[i]
		if stats, err := m.deps.Bus.For(client).Stats(sc, bus.Queue{Name: row.Queue}); err == nil {
			row.Visible, row.InFlight, row.Delayed = &stats.Visible, &stats.InFlight, &stats.Delayed
		}
		return nil // a queue that was not asked in time has no counts either
	})
}

func (c *call) bus() bus.Client { return c.m.deps.Bus.For(c.client) }

func (c *call) queues(sc *host.Scope) (manage.Page[manage.Queue], error) {
	rows, err := c.m.Queues(sc, c.client)
	pager := manage.NewPager[manage.Queue](&c.Request)
	for _, row := range rows {
		pager.Add(row, row.Queue, row.DeadLetter)
	}
	page := pager.Page()
	c.m.Count(sc, c.client, page.Rows)
	return page, err
}

func (c *call) exchanges(sc *host.Scope) (manage.Page[manage.Exchange], error) {
	pager, bindings := manage.NewPager[manage.Exchange](&c.Request), map[string]int{}
	err := c.bus().Routes().Walk(sc, func(name string, r bus.Routing) {
		row := manage.Exchange{Exchange: name, Type: cmp.Or(r.Type, "MNS"), AutoDelete: r.AutoDelete, Internal: r.Internal}
		pager.Add(row, name)
	}, func(e bus.Edge) { bindings[e.Exchange]++ })
	page := pager.Page()
	for i := range page.Rows {
		page.Rows[i].Bindings = bindings[page.Rows[i].Exchange]
	}
	return page, err
}

func (c *call) bindings(sc *host.Scope) (manage.Page[manage.Binding], error) {
	pager := manage.NewPager[manage.Binding](&c.Request)
	found := c.Name == "" || strings.HasPrefix(c.Name, "amq.") // those are stored with their first binding
	note := func(name string, _ bus.Routing) { found = found || name == c.Name }
	err := c.bus().Routes().Walk(sc, note, func(e bus.Edge) {
		row := manage.Binding{
			Exchange: e.Exchange, Destination: e.Destination, Kind: "queue", RoutingKey: e.Key, Subscription: e.Name,
		}
		if len(e.Args) > 0 {
			text, _ := e.Args.MarshalJSON() // its numbers are finite
			row.Arguments = string(text)
		}
		if e.ToExchange {
			row.Kind = "exchange"
		}
		if c.Name == "" || c.Name == e.Exchange {
			pager.Add(row, e.Exchange, e.Destination, e.Key, e.Name)
		}
	})
	if err == nil && !found {
		err = manage.Errorf(manage.NotFound, "no exchange is named %.100q; see weir exchange list", c.Name)
	}
	return pager.Page(), err
}

// queueName also takes RocketMQ's name of a dead-letter topic, unless a queue has that name.
func (c *call) queueName(sc *host.Scope) string {
	if strings.HasPrefix(c.Name, "%DLQ%") {
		if _, err := c.m.deps.Bus.Authorized(c.client).Cached(sc, c.Name); errors.Is(err, bus.ErrNotFound) {
			return strings.ReplaceAll(c.Name, "%", ".")
		}
	}
	return c.Name
}

func (c *call) createQueue(sc *host.Scope) (manage.Creation, error) {
	settings := bus.DefaultSettings()
	settings.FIFO = c.Queue.FIFO
	settings.Lease = cmp.Or(c.Queue.Lease, settings.Lease)
	settings.Delay = c.Queue.Delay
	settings.TTL = c.Queue.TTL
	settings.DeadLetter.Queue = c.Queue.DeadLetter
	settings.DeadLetter.MaxReceives = c.Queue.MaxReceives
	_, created, err := c.bus().Declare(sc, c.Name, settings)
	return manage.Creation{Created: created}, err
}

func (c *call) purge(sc *host.Scope) error {
	return c.bus().Purge(sc, bus.Queue{Name: c.queueName(sc)})
}

func (c *call) deleteGroup(sc *host.Scope) error {
	stored := strings.NewReplacer("%", ".").Replace // as in all of RocketMQ's names
	q := bus.Queue{Name: stored(c.Topic), Group: stored(c.Name), Consumer: true}
	if err := c.client.Authorize("DeleteGroup", acl.Delete, acl.Group, c.client.Namespace.Add(q.Group)); err != nil {
		return err
	}
	if _, err := c.bus().Peek(sc, q, 1); errors.Is(err, bus.ErrNotFound) { // which a deletion would not report
		return manage.Errorf(manage.NotFound, "no topic %.100q has that RocketMQ group; check both names", c.Topic)
	}
	return c.bus().DeleteGroup(sc, q)
}

func (c *call) redrive(sc *host.Scope) (manage.Redriven, error) {
	name := c.queueName(sc)
	step, err := bus.DeadLetters(c.bus()).Redrive(sc, bus.Redrive{Queue: name, To: c.To, Max: c.Limit, Ends: c.Ends})
	if errors.Is(err, bus.ErrThrottled) && len(c.Ends) > 0 { // a quota slows a move down, and does not end it
		return manage.Redriven{Ends: c.Ends}, c.m.h.Sleep(sc, time.Second)
	}
	done := manage.Redriven{Moved: step.Moved, Ends: step.Ends}
	if step.Refusal != nil {
		done.Refusal = step.Refusal.Error()
	}
	if err == nil && step.Ends == nil {
		if stats, err := c.bus().Stats(sc, bus.Queue{Name: name}); err == nil {
			done.Remaining = new(stats.Visible + stats.InFlight + stats.Delayed)
		}
	}
	return done, err
}
