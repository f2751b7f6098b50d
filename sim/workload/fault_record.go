package workload

import (
	"slices"
	"time"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// clientMachines run no node.
var clientMachines = []string{coreClients, farClients, adminMachine, operatorMachine}

// FaultLog returns the record of the faults of a crowd's run. A topology adds its stops, leases and leaders.
func FaultLog(c *Crowd) *faultlog.Log { return c.faultLog }

func newFaultLog(s *Settings) *faultlog.Log {
	if s.Cluster != nil {
		return &faultlog.Log{Clients: clientMachines}
	}
	return &faultlog.Log{Clients: clientMachines, Standalone: nodeMachine}
}

// recordFaults adds the hooks that record what the world does.
func (c *Crowd) recordFaults(cfg *sim.Config) {
	onFault, onKill := cfg.OnFault, cfg.OnKill
	cfg.OnFault = func(s fault.Step) {
		c.faultLog.Add(faultlog.FromStep(s, c.w.Now(), c.runningMachine()))
		if onFault != nil {
			onFault(s)
		}
	}
	cfg.OnDisturbance = func(s fault.Step) {
		c.faultLog.AddLasting(faultlog.FromStep(s, c.w.Now(), c.runningMachine()))
	}
	cfg.OnKill = func(m *sim.Machine) {
		c.faultLog.End(faultlog.Fenced|faultlog.Pause|faultlog.DiskError, m.Name(), c.w.Now())
		c.faultLog.Begin(faultlog.Down, "restart", m.Name(), c.w.Now())
		if onKill != nil {
			onKill(m)
		}
	}
}

func (c *Crowd) runningMachine() string {
	if m := c.w.Running(); m != nil {
		return m.Name()
	}
	return ""
}

// clockErrorWaited is the largest error of the wall clocks that a run waits out second by second.
const clockErrorWaited = 10 * time.Second

// outwaitClockErrors sets the wall clocks of all nodes past every time that a wrong clock can have stamped on a record,
// a lease or an object. A clock that was a day off delays their expiry by a day, which no run could simulate.
func (c *Crowd) outwaitClockErrors() {
	wrong := c.brokerClockError(0).Union(c.w.Machine(coreClients).ClockError(0))
	if wrong.Ahead+wrong.Behind <= clockErrorWaited {
		return
	}
	c.wallOffset = wrong.Ahead + wrong.Behind
	for _, m := range c.w.Machines() {
		if !slices.Contains(clientMachines, m.Name()) {
			m.SetWall(c.wallOffset)
		}
	}
	c.faultLog.Add(faultlog.Fault{Kind: faultlog.WallClock, Name: "clocks set ahead", From: c.w.Now(), Until: c.w.Now()})
}

// NoteBoot records that a node is about to start on a machine. A new machine gets the wall clock of the others.
func NoteBoot(c *Crowd, m *sim.Machine) {
	c.boots[m.Name()] = c.w.Now()
	if c.wallOffset > 0 {
		m.SetWall(c.wallOffset)
	}
}
