package simfleet

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
)

var errUnavailable = errors.New("simfleet: the provider is unavailable")

// On returns the provider as the controller on h sees it.
func (f *Fleet) On(h host.Host) fleet.Zoned { return &provider{f, h} }

type provider struct {
	f *Fleet
	h host.Host
}

// call runs effect once, never, or after the caller has given up.
func (p *provider) call(sc *host.Scope, effect func()) error {
	f := p.f
	if err := p.h.Sleep(sc, f.upTo(f.cfg.Call)); err != nil {
		return err
	}
	switch {
	case f.unavailable || f.chance(f.cfg.Faults.Fails):
		f.counts.Failed++
		return errUnavailable
	case f.chance(f.cfg.Faults.Late):
		f.counts.Late++
		f.w.After(host.Time(1+f.upTo(4*f.cfg.Call)), effect)
		return fmt.Errorf("simfleet: no response: %w", host.ErrTimeout)
	}
	effect()
	if f.chance(f.cfg.Faults.Lost) {
		f.counts.Lost++
		return fmt.Errorf("simfleet: the response was lost: %w", host.ErrTimeout)
	}
	return nil
}

// Describe implements fleet.Provider.
func (p *provider) Describe(sc *host.Scope) ([]fleet.Pool, error) {
	f := p.f
	if err := p.call(sc, func() {}); err != nil {
		return nil, err
	}
	if f.described != nil && f.chance(f.cfg.Faults.Stale) {
		f.counts.Stale++
	} else {
		f.described = f.pools()
	}
	pools := slices.Clone(f.described)
	for i := range pools {
		pools[i].Instances = slices.Clone(pools[i].Instances)
	}
	return pools, nil
}

func (f *Fleet) pools() (pools []fleet.Pool) {
	for _, key := range f.keys {
		pool := fleet.Pool{Zone: key.Zone, Market: key.Market, Desired: f.desired[key]}
		for _, i := range f.running {
			if i.pool() == key {
				pool.Instances = append(pool.Instances, fleet.Instance{ID: i.ID, Terminating: i.Terminating})
			}
		}
		if f.shortfall(key) > 0 {
			pool.Refused = f.refused(key)
		}
		pools = append(pools, pool)
	}
	return pools
}

// Resize implements fleet.Provider.
func (p *provider) Resize(sc *host.Scope, market fleet.Market, desired int) error {
	return p.ResizeIn(sc, "", market, desired)
}

// ResizeIn implements fleet.Zoned.
func (p *provider) ResizeIn(sc *host.Scope, zone string, market fleet.Market, desired int) error {
	key := fleet.Key{Zone: zone, Market: market}
	if desired < 0 || !slices.Contains(p.f.keys, key) {
		return fmt.Errorf("simfleet: cannot resize the %s to %d instances", key, desired)
	}
	return p.call(sc, func() {
		p.f.desired[key] = desired
		p.f.launch()
	})
}

// Terminate implements fleet.Provider.
func (p *provider) Terminate(sc *host.Scope, instance string) error {
	f := p.f
	return p.call(sc, func() {
		at := slices.IndexFunc(f.running, func(i *Instance) bool { return i.ID == instance && !i.Terminating })
		if at < 0 {
			return
		}
		i := f.running[at]
		i.Terminating = true
		f.desired[i.pool()] = max(0, f.desired[i.pool()]-1)
		f.counts.Terminated++
		if f.hooks.Terminate != nil {
			f.hooks.Terminate(i)
		}
		if i.Reclaimed { // it has had its notice
			f.w.After(host.Time(f.cfg.Grace), func() { f.powerOff(i) })
			return
		}
		f.shutDown(i, f.cfg.Grace)
	})
}
