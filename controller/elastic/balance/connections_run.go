package balance

import (
	"cmp"
	"strings"

	"github.com/weirmq/weir/controller/elastic/load"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
)

// Relieve asks the broker at a cluster address to end connections, and returns how many it ended.
type Relieve func(sc *host.Scope, address string, r load.Relief) (int, error)

// RunConnections moves connections off overloaded brokers, until sc ends. It runs beside Run.
func (b *Balancer) RunConnections(sc *host.Scope, leader Leader, source load.Source, relieve Relieve) error {
	var planner *connectionPlanner
	var plannerTerm uint64
	for after := host.Time(0); ; after = b.h.Now() { // a view from during a round shows only part of it
		view, term, err := source.Next(sc, after)
		if err != nil {
			return err
		}
		if planner == nil || term != plannerTerm {
			planner, plannerTerm = newConnectionPlanner(b.target), term
		}
		if why := b.keepsConnections(); why != "" {
			b.setConnectionState(why)
			continue
		}
		orders, notes := planner.decide(view)
		b.setConnectionState(cmp.Or(strings.Join(notes, "; "), "none need to move"))
		err = fanout.Each(sc, b.h, len(orders), max(1, len(orders)), func(sc *host.Scope, i int) error {
			b.runRound(sc, leader, relieve, orders[i])
			return nil
		})
		if err != nil {
			return err
		}
	}
}

// keepsConnections returns why no connection may be ended, or "".
func (b *Balancer) keepsConnections() string {
	switch {
	case b.cfg.Disabled:
		return "not moved (--balance=false)"
	case b.cfg.KeepConnections:
		return "not moved (--balance-connections=false)"
	}
	return ""
}

func (b *Balancer) runRound(sc *host.Scope, leader Leader, relieve Relieve, o order) {
	var broker metadata.Broker
	leader.Read(func(s *metadata.State) { broker, _ = s.Broker(o.broker) })
	o.relief.Period = cmp.Or(b.cfg.Interval, load.DefaultInterval)
	ended, err := relieve(sc, broker.Address, o.relief)
	if err != nil {
		b.h.Log().Info("a broker did not confirm that it ended connections", "broker", o.broker, "error", err)
		ended = o.relief.Connections // it may have ended them, so judge the round like any other
	}
	o.rounds.ended = ended
	o.rounds.barren = ended == 0
}

func (b *Balancer) setConnectionState(state string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.connections = state
}

func (b *Balancer) connectionState() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.connections
}
