package cluster

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

// residents are the applications that stay connected through one of the last phases of a run.
type residents struct {
	r    *run
	rng  *rand.Rand
	apps []*resident.App
}

// Now implements resident.World.
func (p *residents) Now() host.Time { return p.r.w.Now() }

// Note implements resident.World.
func (p *residents) Note(source, text string) { workload.Note(p.r.crowd, source, text) }

// Label implements resident.World.
func (*residents) Label(conn host.Conn, name string) { sim.Label(conn, name) }

// Skipped implements resident.World.
func (p *residents) Skipped(app string, sentAt host.Time) {
	p.r.crowd.Fail("online:ResidentLost", "%s never got its acknowledged message of %v", app, sentAt.Sub(0))
}

// start boots their machine with addApps, and waits until each application has been served.
func (p *residents) start(addApps func(host.Host, *host.Scope)) error {
	r := p.r
	r.w.Machine(residentMachine).Boot(func(h host.Host, sc *host.Scope) {
		addApps(h, sc)
		_ = h.Sleep(sc, time.Hour) // until the machine is killed
	})
	for until := r.w.Now() + settleTime; ; {
		if err := r.w.RunUntil(r.w.Now().Add(servicePoll)); err != nil {
			return err
		}
		waiting := slices.IndexFunc(p.apps, func(a *resident.App) bool { return a.ServedAt == 0 })
		if waiting < 0 {
			return nil
		}
		if r.w.Now() > until {
			return r.explained(workload.Blame("liveness", "the healed cluster does not serve %s", p.apps[waiting]))
		}
	}
}

func machinesOf(nodes []*node) (machines []string) {
	for _, n := range nodes {
		machines = append(machines, n.Name)
	}
	return machines
}
