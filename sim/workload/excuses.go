package workload

import (
	"slices"
	"time"

	"github.com/weirmq/weir/check"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// oracleUnserved is broken by a refusal, a disconnect or a timeout that no fault explains.
const oracleUnserved = "online:Unserved"

// clientMachines run no node.
var clientMachines = []string{coreClients, farClients, adminMachine, operatorMachine}

// excuses records the faults of a run, and judges what clients suffer by them.
type excuses struct {
	*faultlog.Log
	c *Crowd
	// servedAt is when the last Kafka request was sent that a broker has served.
	servedAt map[duty]host.Time
	// txnDeadlines is when the latest transaction of each id can time out at the earliest.
	txnDeadlines map[string]host.Time
}

// drawQuiet takes the faults out of some runs with many features. In the others one is nearly always recent enough to
// excuse a refusal.
func drawQuiet(seed uint64, s *Settings) {
	if stream(seed, "quiet", 0).IntN(5) > 0 || s.SmallWorld != nil || s.corruptsOnlyCopy() || s.Outage.Length > 0 {
		return
	}
	s.Rates, s.Nemesis, s.Aims, s.Crash, s.HungPuts = nil, nil, nil, CrashSettings{}, 0
	s.Disk.Sync.Tail, s.Store.Latency.Tail = 0, 0
}

// FaultLog returns the record of the faults of a crowd's run. A topology adds the starts and stops of its nodes.
func FaultLog(c *Crowd) *faultlog.Log { return c.excuses.Log }

// watch adds the hooks that record what the world does.
func (e excuses) watch(cfg *sim.Config) {
	onFault, onKill := cfg.OnFault, cfg.OnKill
	cfg.OnFault = func(s fault.Step) {
		e.Add(faultlog.FromStep(s, e.c.w.Now(), e.running()))
		if onFault != nil {
			onFault(s)
		}
	}
	cfg.OnDisturbance = func(s fault.Step) { e.AddLasting(faultlog.FromStep(s, e.c.w.Now(), e.running())) }
	cfg.OnKill = func(m *sim.Machine) {
		const ofProcess = faultlog.Stopping | faultlog.Fenced | faultlog.Pause | faultlog.SlowDisk | faultlog.DiskError
		e.End(ofProcess, m.Name(), e.c.w.Now())
		if onKill != nil {
			onKill(m)
		}
	}
}

func (e excuses) running() string {
	if m := e.c.w.Running(); m != nil {
		return m.Name()
	}
	return ""
}

// unserved fails the run unless a fault explains why the broker at addr did not serve the running client. Corrupt or
// lost data has oracles of its own for that.
func (e excuses) unserved(r faultlog.Request, addr, detail string) {
	c := e.c
	r.Client, r.Broker = e.running(), machineOf(addr)
	hasty := r.Symptom == faultlog.TimedOut && c.w.Now().Sub(r.Since) < faultlog.Patience
	_, listens := e.servedAt[duty{broker: r.Broker}] // clients also try nodes that have yet to start
	if r.Symptom == faultlog.NotAccepted && !listens {
		return
	}
	if hasty || c.damaged || c.objectsLost || c.w.Running() == nil || !c.w.Running().Alive() {
		return
	}
	d := faultlog.Deployment{Clients: clientMachines}
	if c.settings.Cluster != nil {
		d.Lease = c.settings.Cluster.Lease
	}
	c.overload.noteReliefs(c)
	last, explained := e.Explain(r, d)
	if !explained {
		c.fail(oracleUnserved, "a client on %s was %s by %s (%s), and no fault since %v explains it; the last was %s",
			r.Client, r.Symptom, addr, detail, r.Since.Sub(0), last)
	}
}

// forwardAttempt is how long one attempt to store a message at another broker may take.
const forwardAttempt = 5 * time.Second

// interruptions returns the faults that can separate the copy of a queue message from the deletion of its original:
// the queue changes its leader, or the leader waits so long for the copy that it gives up and makes another.
// Faults of the kinds in also count whatever their length.
func (e excuses) interruptions(also faultlog.Kind) []check.QueueInterruption {
	newLeader := also | faultlog.Down | faultlog.Stopping | faultlog.Move | faultlog.Fenced | faultlog.Recovery
	const delays = faultlog.Pause | faultlog.SlowDisk | faultlog.Link | faultlog.DNS | faultlog.Store | faultlog.Drift
	list := []check.QueueInterruption{}
	for f := range e.Affecting("", newLeader|delays) {
		ofClients := slices.Contains(clientMachines, f.Machine) || slices.Contains(clientMachines, f.Peer)
		if !ofClients && (f.Kind&newLeader != 0 || f.Until.Sub(f.From) >= forwardAttempt) {
			list = append(list, check.QueueInterruption{Fault: f.Name, Machine: f.Machine, From: int64(f.From),
				Until: int64(f.Until)})
		}
	}
	slices.Reverse(list)
	return list
}

// completeHistory adds the faults that the history's checkers need.
func (e excuses) completeHistory(h *check.History) {
	for _, queues := range []*check.QueueHistory{h.Features.Queues, h.Features.AMQP} {
		if queues != nil {
			queues.Interruptions = e.interruptions(0)
		}
	}
	if mqtt := h.Features.MQTT; mqtt != nil {
		mqtt.Interruptions = e.interruptions(faultlog.WallClock) // a jump ends a lease early
	}
}

// clockErrorWaited is the largest error of the wall clocks that a run waits out second by second.
const clockErrorWaited = 10 * time.Second

// outwaitClockErrors sets the wall clocks of all nodes past every time that a wrong clock can have stamped on a record,
// a lease or an object. A clock that was a day off delays their expiry by a day, which no run could simulate.
func (e excuses) outwaitClockErrors() {
	c := e.c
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
	e.Add(faultlog.Fault{Kind: faultlog.WallClock, Name: "clocks set ahead", From: c.w.Now(), Until: c.w.Now()})
}

// NoteBoot records that a node is about to start on a machine. A new machine gets the wall clock of the others.
func NoteBoot(c *Crowd, m *sim.Machine) {
	c.excuses.Begin(faultlog.Down, "start", m.Name(), c.w.Now())
	if c.wallOffset > 0 {
		m.SetWall(c.wallOffset)
	}
}
