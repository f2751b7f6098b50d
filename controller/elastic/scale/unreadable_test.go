package scale

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simfleet"
)

func TestBrokersOfUnreadablePoolsCountForAsLongAsTheyServe(t *testing.T) {
	for _, newLeader := range []bool{false, true} {
		cfg := Config{Min: 6, Max: 6}
		r := newRegion(t, cfg, 0)
		r.unreadable = "c"
		if newLeader {
			r.planner = NewPlanner(cfg)
		}
		r.run(30 * time.Minute)
		r.expect([3]int{2, 2, 2}, evenly)
		require.Equal(t, 6, r.launched)
		require.Contains(t, r.summary, "zone c: 2 serving, 2 wanted; the on-demand pool is unavailable")
		r.lose("c")
		r.run(20 * time.Minute)
		r.expect([3]int{3, 3, 0}, [3]int{30, 30, 0})
		r.unreadable = ""
		delete(r.desired, fleet.Key{Zone: "c", Market: fleet.Spot}) // it is created anew
		r.refuse("c", "")
		r.run(time.Hour)
		r.expect([3]int{2, 2, 2}, evenly)
	}
}

// brokenZone is a provider whose zone a has a fault.
type brokenZone struct {
	fleet.Zoned
	h       host.Host
	fault   string
	resizes int
}

func (p *brokenZone) Describe(sc *host.Scope) ([]fleet.Pool, error) {
	pools, err := p.Zoned.Describe(sc)
	pools = slices.DeleteFunc(pools, func(pool fleet.Pool) bool { return pool.Market == fleet.Spot })
	switch p.fault {
	case "cannot be described":
		pools[0].Error = "being deleted"
	case "cannot shrink":
		pools[0].Desired = 7
	}
	return pools, err
}

func (p *brokenZone) ResizeIn(sc *host.Scope, zone string, market fleet.Market, desired int) error {
	if zone != "a" {
		return p.Zoned.ResizeIn(sc, zone, market, desired)
	}
	p.resizes++
	if p.fault == "hangs" {
		return p.h.Sleep(sc, time.Hour)
	}
	return errors.New("access denied")
}

func TestOtherZonesGrowBesideABrokenOne(t *testing.T) {
	for fault, instances := range map[string]int{
		"cannot be described": 6, "cannot grow": 6, "hangs": 6,
		"cannot shrink": 5, // its seven launches may yet happen, and the maximum is twelve
	} {
		t.Run(fault, func(t *testing.T) {
			w := sim.New(sim.Config{Seed: 1})
			f := simfleet.New(w, simfleet.Config{Zones: regionZones}, simfleet.Hooks{})
			require.NoError(t, w.Do(w.Machine("controller"), func(h host.Host, sc *host.Scope) error {
				c := &emptyCluster{h: h, leads: true}
				provider := &brokenZone{Zoned: f.On(h), h: h, fault: fault}
				s := New(h, c, c, Config{Provider: provider, Min: 6, Max: 12})
				h.Go(sc, "scaler", func(sc *host.Scope) { _ = s.Run(sc) })
				err := h.Sleep(sc, 4*time.Minute)
				assert.Len(t, f.Running(), instances)
				assert.Less(t, provider.resizes, 10, "with backoff")
				assert.Contains(t, s.Status().Error, "pool of zone a")
				assert.Equal(t, []failing.Task{failing.Autoscaler}, failing.Of(h.Log()).Failing())
				return err
			}))
			require.NoError(t, w.Close())
		})
	}
}

func TestAnInstanceThatCannotBeTerminatedDoesNotHoldUpOthers(t *testing.T) {
	r := newRegion(t, Config{Max: 12}, 0)
	r.machines[0].crashed = true
	r.machines[5].crashed = true
	tried := map[string]bool{}
	for range 30 {
		r.now += time.Minute
		view, nodes := r.observe()
		r.planner.Observe(view)
		for _, a := range r.planner.Decide(view.At, r.provide(), nodes).Actions {
			if a.Kind == Terminate {
				tried[a.Instance] = true
			}
		}
	}
	require.Len(t, tried, 2)
}
