package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"path/filepath"
	"reflect"
)

// matrix is the set of runs that the flags select.
type matrix struct {
	common    plan
	systems   []system
	events    []event
	loads     []load
	routings  []routing
	victims   []victim
	libraries []library
	variants  []variant

	fresh, savedOnly bool
}

func (m *matrix) plans() []plan {
	var plans []plan
	for _, r := range m.routings {
		for _, l := range m.loads {
			for _, s := range m.systems {
				for _, e := range m.events {
					plans = append(plans, m.plansFor(s, e, l, r)...)
				}
			}
		}
	}
	return plans
}

// plansFor gives only the spot broker a move or a notice. Kafka has one kind of node, and no routing.
func (m *matrix) plansFor(s system, e event, l load, r routing) (plans []plan) {
	abrupt := e == kill || e == silent
	if s == kafka {
		if abrupt && r == direct {
			plans = append(plans, m.plan(s, e, l, r, fixed))
		}
		return plans
	}
	for _, v := range m.victims {
		if abrupt || v == spot {
			plans = append(plans, m.plan(s, e, l, r, v))
		}
	}
	return plans
}

func (m *matrix) plan(s system, e event, l load, r routing, v victim) plan {
	p := m.common
	p.System = s
	p.Event = e
	p.Load = l
	p.Routing = r
	p.Victim = v
	p.Dir = filepath.Join(p.Dir, p.name())
	if s == kafka { // its results outlast a change of weir
		p.Binary = ""
		p.BinaryHash = ""
		p.ServerFlags = nil
	}
	return p
}

// saved returns the result that makes a run unnecessary, or nil.
func (m *matrix) saved(p plan) *result {
	r, err := loadResult(p.Dir)
	if err != nil {
		return nil
	}
	if m.savedOnly || !m.fresh && !r.Disturbed && reflect.DeepEqual(r.Plan, p) {
		return r
	}
	return nil
}

// measure returns the results of all runs that have succeeded, and the errors of the others. It runs one at a time,
// because even a run that only waits for a client's timeout lengthens the gaps of another.
func (m *matrix) measure(ctx context.Context) (results []*result, errs error) {
	for _, p := range m.plans() {
		r := m.saved(p)
		if r == nil && !m.savedOnly && ctx.Err() == nil {
			var err error
			r, err = m.run(ctx, p)
			errs = errors.Join(errs, err)
		}
		if r != nil {
			results = append(results, r)
		}
	}
	return results, errs
}

func (m *matrix) run(ctx context.Context, p plan) (*result, error) {
	r, err := runIsolated(ctx, p, func(line string) { log.Printf("%s: %s", p.name(), line) })
	if err != nil {
		return nil, fmt.Errorf("%s: %w; its logs are in %s", p.name(), err, p.Dir)
	}
	return r, nil
}
