package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"
)

// runsAtOnce bounds the runs that overlap, because even a waiting run takes some CPU.
const runsAtOnce = 3

// matrix is the set of runs that the flags select.
type matrix struct {
	common    plan
	systems   []system
	events    []event
	loads     []load
	routings  []routing
	libraries []library
	variants  []variant

	overlap          time.Duration
	fresh, savedOnly bool
}

// plans varies the event fastest, so that short runs fill the wait of each silent loss.
func (m *matrix) plans() []plan {
	var plans []plan
	for _, r := range m.routings {
		for _, l := range m.loads {
			for _, s := range m.systems {
				for _, e := range m.events {
					if s == weir || r == direct && (e == kill || e == silent) {
						plans = append(plans, m.plan(s, e, l, r))
					}
				}
			}
		}
	}
	return plans
}

func (m *matrix) plan(s system, e event, l load, r routing) plan {
	p := m.common
	p.System = s
	p.Event = e
	p.Load = l
	p.Routing = r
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

// measure returns the results of all runs that have succeeded, and the errors of the others.
func (m *matrix) measure(ctx context.Context) ([]*result, error) {
	plans := m.plans()
	results := make([]*result, len(plans))
	errs := make([]error, len(plans))
	slots := make(chan struct{}, runsAtOnce)
	var running sync.WaitGroup
	for i, p := range plans {
		results[i] = m.saved(p)
		if results[i] != nil || m.savedOnly || ctx.Err() != nil {
			continue
		}
		slots <- struct{}{}
		turn, endTurn := context.WithCancel(ctx)
		running.Go(func() {
			results[i], errs[i] = m.run(ctx, p, endTurn)
			endTurn()
			<-slots
		})
		<-turn.Done()
	}
	running.Wait()
	return slices.DeleteFunc(results, func(r *result) bool { return r == nil }), errors.Join(errs...)
}

func (m *matrix) run(ctx context.Context, p plan, endTurn func()) (*result, error) {
	r, err := runIsolated(ctx, p, func(line string) {
		log.Printf("%s: %s", p.name(), line)
		if line == leadersReady && m.overlap > 0 {
			time.AfterFunc(m.overlap, endTurn)
		}
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w; its logs are in %s", p.name(), err, p.Dir)
	}
	return r, nil
}
