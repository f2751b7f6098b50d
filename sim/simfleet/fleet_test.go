package simfleet_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/simfleet"
)

type rig struct {
	*simfleet.Fleet
	fleet.Provider
	t      *testing.T
	h      host.Host
	sc     *host.Scope
	events []string
}

// run calls script in a task of a controller's machine.
func run(t *testing.T, cfg simfleet.Config, script func(r *rig)) {
	w := sim.New(sim.Config{Seed: 1})
	r := &rig{t: t}
	note := func(what string, i *simfleet.Instance) {
		r.events = append(r.events, fmt.Sprintf("%v %s %s", w.Now().Sub(0), what, i.ID))
	}
	r.Fleet = simfleet.New(w, cfg, simfleet.Hooks{
		Boot:     func(i *simfleet.Instance) { note("boot", i); i.Machine.Boot(nil) },
		Shutdown: func(i *simfleet.Instance, _ time.Duration) { note("shutdown", i) },
		PowerOff: func(i *simfleet.Instance) { note(fmt.Sprint("off alive=", i.Machine.Alive()), i) },
	})
	r.must(w.Do(w.Machine("controller"), func(h host.Host, sc *host.Scope) error {
		r.Provider, r.h, r.sc = r.On(h), h, sc
		script(r)
		return nil
	}))
	r.must(w.Close())
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Error(err)
	}
}

func (r *rig) wait(d time.Duration) { r.must(r.h.Sleep(r.sc, d)) }

func (r *rig) wantSpot(want string) {
	r.t.Helper()
	pools, err := r.Describe(r.sc)
	r.must(err)
	p := pools[fleet.Spot]
	if got := fmt.Sprintf("{%s %v %d %v %s}", p.Zone, p.Market, p.Desired, p.Instances, p.Refused+p.Error); got != want {
		r.t.Errorf("pool is %s, want %s", got, want)
	}
}

func TestInstanceLifecycle(t *testing.T) {
	run(t, simfleet.Config{Boot: time.Minute, Grace: 10 * time.Second}, func(r *rig) {
		r.must(r.Resize(r.sc, fleet.Spot, 3))
		r.wait(2 * time.Minute)
		all := r.Running()
		r.must(r.Terminate(r.sc, "i-1"))
		r.must(r.Terminate(r.sc, "i-1"))
		r.wantSpot("{ spot 2 [{i-1 true} {i-2 false} {i-3 false}] }")
		r.wait(time.Minute)
		r.Reclaim(all[1], 2*time.Minute)
		r.wait(10 * time.Second)
		r.Reclaim(all[2], 0)
		r.wait(290 * time.Second)
		r.wantSpot("{ spot 2 [{i-4 false} {i-5 false}] }")
		want := []string{
			"2m0s shutdown i-1", "2m10s off alive=false i-1", "3m0s shutdown i-2", "3m10s off alive=false i-3",
			"4m10s boot i-4", "5m0s off alive=false i-2", "6m0s boot i-5",
		}
		if !slices.Equal(r.events[3:], want) {
			t.Errorf("events %q, want three boots and %q", r.events, want)
		}
		if got, want := r.Billed(fleet.Spot), (130+300+190+290+180)*time.Second; got != want {
			t.Errorf("billed %v, want %v", got, want)
		}
	})
}

func TestSpotRefusal(t *testing.T) {
	run(t, simfleet.Config{}, func(r *rig) {
		r.RefuseSpot("no capacity")
		r.must(r.Resize(r.sc, fleet.Spot, 2))
		r.must(r.Resize(r.sc, fleet.OnDemand, 1))
		r.wantSpot("{ spot 2 [] no capacity}")
		r.must(r.Resize(r.sc, fleet.Spot, 1))
		r.RefuseSpot("")
		r.must(r.Resize(r.sc, fleet.Spot, 0))
		r.wantSpot("{ spot 0 [{i-2 false}] }")
		if r.Reclaim(r.Running()[0], 0) {
			t.Error("reclaimed an on-demand instance")
		}
	})
}

func TestFaultyCalls(t *testing.T) {
	for _, c := range []struct {
		faults     simfleet.Faults
		now, later int
	}{{simfleet.Faults{Fails: 1}, 0, 0}, {simfleet.Faults{Late: 1}, 0, 1}, {simfleet.Faults{Lost: 1}, 1, 1}} {
		run(t, simfleet.Config{Call: time.Second, Faults: c.faults}, func(r *rig) {
			err := r.Resize(r.sc, fleet.Spot, 1)
			now := len(r.Running())
			r.wait(5 * time.Second)
			if later := len(r.Running()); err == nil || now != c.now || later != c.later {
				t.Errorf("%+v: error %v, %d instances at once and %d later", c, err, now, later)
			}
		})
	}
	run(t, simfleet.Config{Faults: simfleet.Faults{Stale: 1, NoBoot: 1}}, func(r *rig) {
		r.wantSpot("{ spot 0 [] }")
		r.must(r.Resize(r.sc, fleet.Spot, 1))
		r.wait(time.Second)
		r.wantSpot("{ spot 0 [] }")
		r.Calm()
		r.wantSpot("{ spot 1 [{i-1 false}] }")
		if len(r.events) > 0 {
			t.Errorf("events %q, want no boot", r.events)
		}
	})
}

func TestSilentInstanceResetsNoConnection(t *testing.T) {
	for silent, want := range map[bool]error{false: host.ErrReset, true: host.ErrTimeout} {
		run(t, simfleet.Config{Boot: time.Hour, Silent: silent}, func(r *rig) {
			r.Prelaunch(fleet.Spot, 1)
			r.must(r.h.Sleep(r.sc, time.Second))
			i := r.Running()[0]
			_, err := i.Machine.Host().Network().Listen(":1")
			r.must(err)
			conn, err := r.h.Network().Dial(r.sc, i.ID+":1")
			r.must(err)
			r.Reclaim(i, 0)
			conn.SetDeadlines(r.h.Now().Add(10*time.Second), 0)
			if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, want) {
				t.Errorf("silent=%v: read failed with %v, want %v", silent, err, want)
			}
		})
	}
}
