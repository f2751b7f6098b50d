package frontend

import (
	"math"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/internal/frontend/holdback"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/wal"
)

const (
	// budgetSampleEvery equals the period over which a holdback.Tracker judges a connection.
	budgetSampleEvery = 5 * time.Second
	softwareBytesMax  = 128
)

// SetSoftware records the library and version that the client reports. Any task may call it.
func (c *Conn) SetSoftware(software string) {
	c.software.Store(new(strings.Clone(software[:min(len(software), softwareBytesMax)])))
}

// HeldBack reports what limits the client's publishes, and what to change. Any task may call it.
func (c *Conn) HeldBack() (report holdback.Report, advice string) {
	budget := c.gateway.walBudget()
	report = c.Flow.Report(budget)
	d := c.Describe()
	client := holdback.Client{Protocol: d.Protocol, Software: d.Software, Name: d.Name}
	return report, holdback.Advise(report, client, budget)
}

// ReadsContinuously is Protocol.ReadsContinuously.
func (c *Conn) ReadsContinuously() bool { return c.readsContinuously }

// PutPrice is what HeldBack quotes for a higher request budget.
type PutPrice = holdback.PutPrice

// WatchWALBudget samples the request budget of an object WAL until sc ends, so that HeldBack can tell whether
// acknowledgements wait for it.
func (g *Gateway) WatchWALBudget(sc *host.Scope, stats func() wal.Stats, price PutPrice) {
	before := stats()
	for g.h.Sleep(sc, budgetSampleEvery) == nil {
		after := stats()
		waited := after.BudgetWait - before.BudgetWait
		share := waited.Seconds() / budgetSampleEvery.Seconds()
		// The WAL keeps the budget as an interval, so 30 would otherwise be shown as 30.000000300000004.
		putsPerSecond := math.Round(after.Budget*1000) / 1000
		budget := holdback.Budget{PutsPerSecond: putsPerSecond, WaitShare: share, Price: price}
		g.budget.Store(&budget)
		g.heldByBudget.Store(g.countHeldBy(budget))
		before = after
	}
}

// HeldByWALBudget returns the request budget, and how many connections it held back at its latest sample. Health probes
// call it, and would take too long if each of them asked every connection.
func (g *Gateway) HeldByWALBudget() (putsPerSecond float64, connections int) {
	return g.walBudget().PutsPerSecond, int(g.heldByBudget.Load())
}

func (g *Gateway) countHeldBy(budget holdback.Budget) (connections int64) {
	if !budget.Binds() {
		return 0
	}
	for _, c := range g.openConns() {
		if c.Flow.Report(budget).Cause == holdback.WALBudget {
			connections++
		}
	}
	return connections
}

func (g *Gateway) walBudget() holdback.Budget {
	if budget := g.budget.Load(); budget != nil {
		return *budget
	}
	return holdback.Budget{}
}

// HeldBack sums up the connections of one protocol.
type HeldBack struct {
	Protocol string
	// Connections counts the open ones that are held back, by cause. It has every cause.
	Connections map[string]int
	// Unread is the time for which connections were not read, including closed ones and pauses that are going on.
	Unread time.Duration
}

// HeldBack returns a sum for each protocol that has a listener, in the order in which they were bound.
func (g *Gateway) HeldBack() (sums []*HeldBack) {
	budget := g.walBudget()
	g.mu.Lock() // so that a connection that closes counts exactly once
	defer g.mu.Unlock()
	byProtocol := map[string]*HeldBack{}
	for _, s := range g.sockets {
		name := s.protocol.Name
		if byProtocol[name] != nil {
			continue
		}
		sum := &HeldBack{Protocol: name, Connections: map[string]int{}, Unread: g.closedUnread[name]}
		for _, cause := range holdback.Causes {
			sum.Connections[string(cause)] = 0
		}
		byProtocol[name] = sum
		sums = append(sums, sum)
	}
	for _, c := range g.openConnsLocked() {
		sum := byProtocol[c.description.Protocol]
		if sum == nil {
			continue
		}
		report := c.Flow.Report(budget)
		sum.Unread += report.UnreadTotal
		if report.Cause != holdback.None {
			sum.Connections[string(report.Cause)]++
		}
	}
	return sums
}
