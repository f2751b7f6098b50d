package workload

import (
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/sim"
)

// run is one plan at work. Everything in it is touched by tasks of the world only, one at a time.
type run struct {
	Crowd
	*Runner
	m    *sim.Machine
	node *node.Node // of the running incarnation, once it serves

	supervisor Supervisor

	calm     bool // the core is healed
	manual   bool // the kill under way is the run's own
	closing  bool // the world ends
	stranded int  // starts that met an outage of the store
	faults   fault.Plan
	outage   time.Duration          // of the store, due when this incarnation first reads a data object
	putTimes map[string][]host.Time // when the puts of each key began
	usurped  host.Time              // the WAL was taken over from this incarnation; 0 = not
	ahead    bool                   // the fence word is ahead of metadata, until the next start
	rings    []RingDamage           // carried out, at the instants of their kills
	restarts int
	crash    crashes
	mistakes Mistakes
	mishaps  mishaps
	audits   audits
	tails    ringTails
	diskless diskless

	unwitnessed string // of the two volumes that know of the cluster, the one that may be damaged; "" = either
}

// Run runs one seed: what it draws, or what the options say instead.
func Run(o Options) *Result {
	return newRun(o, o.Plan(Draw), false).whole()
}

// Replay runs a plan: its operations and its faults, and nothing else but noise.
func Replay(p Plan, o Options) *Result {
	o.Seed = p.Seed
	return newRun(o, &p, true).whole()
}

// Calls returns how many I/O calls the node makes in a run without crashes.
func Calls(o Options) (uint64, error) {
	s := Draw(o.Seed)
	if o.Settings != nil {
		s = *o.Settings
	}
	s.Duration, s.Overtime, s.Crash.Count = o.Duration, min(s.Overtime, overtimeRounds*o.Duration), 0
	r := newRun(o, &Plan{Seed: o.Seed, Settings: s, Ops: drawOps(o.Seed, &s)}, false)
	defer r.close()
	if err := r.work(); err != nil {
		return 0, err
	}
	return r.m.Calls(), nil
}

func newRun(o Options, p *Plan, replay bool) *run {
	r := &run{putTimes: map[string][]host.Time{}}
	r.Crowd.init(p)
	r.acked, r.told, r.state = r.acknowledged, r.vouched, r.nodeState
	r.ending = func(string) bool { return r.node == nil || r.node.Broker().Log().Err() != nil }
	r.metadata = func(read func(*metadata.State)) {
		if r.node != nil {
			r.node.Metadata().Read(read)
		}
	}
	r.beforeCheck = r.leaveOutWhatIsLost
	r.stateJudge.brokers = r.brokers
	cfg := sim.Config{Usurp: r.usurp, Spare: r.spare}
	cfg.OnFault, cfg.OnCall, cfg.OnKill = r.onFault, r.onCall, r.onKill
	cfg.OnSynced = func(v *sim.Volume, path string, off int64, b []byte) {
		if p.Settings.Node.FileStore && v == r.m.Volume(storeVolume) {
			r.uploaded(path, b)
			return
		}
		r.durable.scanWrite(v.Name()+"/"+path, b, r.w.Now())
		r.audits.synced(path, off, b)
		if p.Settings.Beyond != nil {
			r.tails.synced(v, path, off, b)
		}
	}
	// The disk has reported these records as durable. The audits tell whether a misdirected write has lost them.
	cfg.OnMisdirected = func(v *sim.Volume, path string, b []byte) { r.durable.scanWrite(v.Name()+"/"+path, b, r.w.Now()) }
	r.Runner, r.w = NewRunner(&r.Crowd, r, o, replay, cfg)
	r.m = r.w.Machine(nodeMachine)
	r.supervisor = Supervisor{
		Server: Server{r.m, r.config}, Crowd: &r.Crowd, Mistakes: &r.mistakes,
		TestsStore: !p.Settings.Node.FileStore, MayExit: r.mayExit,
	}
	r.crash.init(r)
	r.mishaps.init(r)
	r.audits.init(r)
	r.diskless.r = r
	return r
}

// whole is the run with its phases and the verdict.
func (r *run) whole() *Result {
	defer r.close()
	res := r.Run()
	res.Crashes, res.Restarts, res.Ends, res.Audits = r.crash.list, r.restarts, r.ends, r.audits.Audits()
	if res.Plan != nil {
		res.Plan.Faults, res.Plan.Settings.Ring = r.faults, r.rings
	}
	return res
}

// since is what was hit of the probes since before.
func since(before []probe.Count) []probe.Count {
	list := probe.Counts()
	for i := range list {
		list[i].Hits -= before[i].Hits
	}
	return list
}

func (r *run) close() {
	r.closing = true
	_ = r.w.Close() // its failure is known
}

// Schedule implements Topology.
func (r *run) Schedule() {
	r.audits.plan()
	r.diskless.schedule()
	r.mistakes.Audit = func(when string) { r.audits.audit(when, false) }
	r.mistakes.Begin(&r.Crowd, &r.audits.Ledger, r.supervisor.Server)
	if b := r.settings.Beyond; b != nil && b.At > 0 {
		r.w.After(b.At, r.damageObject)
	}
}
