package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
)

// Topology is the system under test: a standalone node or a cluster. A Runner calls its methods in this order, from
// outside the world's tasks, and stops at the first error.
type Topology interface {
	Boot()       // starts the initial nodes
	Schedule()   // plans faults and audits, just before the clients start
	Heal() error // ends the faults

	// FinishDamaged replaces the remaining phases if a fault destroyed the only copy of some data.
	FinishDamaged() error

	Restart() error         // kills all nodes and starts them again
	AwaitQuiescence() error // waits until no upload, recovery or deletion is pending
	Stop() error            // stops all nodes gracefully and audits what they stored
}

// Runner takes a Topology and its clients through the safety and liveness phases.
type Runner struct {
	crowd    *Crowd
	topology Topology
	o        Options
	replay   bool // only the plan's faults are injected
	puts     int
	outages  int
	onCall   func(sim.Call) // of the loss drill, while that runs
}

// NewRunner creates the world for the plan of c. cfg holds the topology's hooks; the plan and o supply the rest.
// The caller closes the world.
func NewRunner(c *Crowd, t Topology, o Options, replay bool, cfg sim.Config) (*Runner, *sim.World) {
	r, s := &Runner{crowd: c, topology: t, o: o, replay: replay}, c.settings
	cfg.Seed, cfg.Disk, cfg.Net, cfg.Store = c.plan.Seed, s.Disk, s.Net, s.Store
	cfg.Log, cfg.Sites, cfg.Watch, cfg.OnEvent, cfg.StopAt = o.Log, o.Sites, o.Watch, o.OnEvent, o.StopAt
	cfg.ForbidGoroutines, cfg.Limit, cfg.Repeat = true, host.Time(30*time.Minute), c.Repeats
	cfg.OnPut = func(key string, b []byte) { r.puts++; c.Uploaded(key, b) }
	cfg.Plan = c.plan.Faults
	if !replay {
		cfg.Plan, cfg.Faults = s.Nemesis, s.Faults()
	}
	if s.HungPuts > 0 && !replay {
		cfg.OnCall = c.hangPuts(cfg.OnCall)
	}
	if s.Loss != nil {
		cfg.OnCall = r.shareCalls(cfg.OnCall)
	}
	c.aimer = aimer{c: c, replay: replay, counts: Windows{}}
	cfg.OnWindow = c.aimer.enter
	c.callFailer.watch(c, &cfg, replay)
	cfg.AlwaysBuggify = messaging().Sites(s)
	if c.plan.Seed%2 == 0 { // otherwise packing takes tens of thousands of producers
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "broker.producers.pack")
	}
	if c.plan.Seed/2%2 == 1 { // otherwise only a broker with hundreds of partitions leaves any dormant
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "broker.dormant.all")
	} else if c.plan.Seed/8%2 == 0 { // the same, with the memory to open them in the background
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "broker.dormant.briefly")
	}
	if c.plan.Seed/4%2 == 1 { // otherwise no object is large enough to be freed in steps
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "filestore.reclaim.small")
	}
	if len(s.Calms) > 0 {
		cfg.OnLog = c.judgeLog
		// Otherwise a broker that a storm has killed eight times is kept out for longer than the calm period.
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "controller.hold.briefly")
		// Otherwise no broker can be fenced early once the first kills have had each of them fenced.
		cfg.AlwaysBuggify = append(cfg.AlwaysBuggify, "controller.fence.unpaused")
	}
	cfg.ShortTimers = s.ShortTimers
	cfg.OnTimer = func(name string) { c.exercised.Add(workTimer+name, 1) }
	c.recordFaults(&cfg)
	if o.Record {
		c.transcript = &transcript{c: c}
		c.recorder = newRecorder(c, &cfg, replay)
	}
	c.w = sim.New(cfg)
	if len(s.Calms) > 0 { // a disk that stalls while the cluster forms would otherwise stall into the period
		sim.ExpectCalmPeriod(c.w, s.Calms[0].At)
	}
	c.startZonalStores()
	return r, c.w
}

// shareCalls returns a hook that calls r.onCall besides the topology's, which may be nil.
func (r *Runner) shareCalls(topology func(sim.Call)) func(sim.Call) {
	return func(call sim.Call) {
		if topology != nil {
			topology(call)
		}
		if r.onCall != nil {
			r.onCall(call)
		}
	}
}

// Run runs all phases and checks the history. The caller adds the topology's counts and recorded faults.
func (r *Runner) Run() *Result {
	before := probe.Counts()
	r.crowd.recorder.begin()
	err := r.work()
	if err == nil {
		err = r.finish()
	}
	if err != nil && r.o.Dump != nil {
		err = errors.Join(err, r.crowd.w.Dump(r.o.Dump))
	}
	res := r.crowd.Result(err, r.least(), before)
	res.Objects = r.puts
	res.Windows, res.Aimed = r.crowd.aimer.counts, r.crowd.aimer.hits
	res.Internal = r.crowd.callFailer.counts
	res.countWork()
	res.Work.Add(WorkOutages, r.outages)
	if zonal := r.crowd.zonal; zonal != nil {
		res.Work.Merge(zonal.Work)
	}
	if r.o.Record {
		p := r.crowd.Recorded(res)
		res.Plan, res.Transcript = &p, r.crowd.transcript.events
		res.Recording = r.crowd.recorder.finish(res)
	}
	return res
}

// least is what a run must have exercised to prove anything.
func (r *Runner) least() check.Counts {
	if r.crowd.settings.Duration < 10*time.Second || r.replay || r.crowd.damaged {
		return check.Counts{} // too short, or cut short, to demand anything of each run
	}
	return check.Counts{Acked: 50, AckedRecords: 50, Fetches: 1, ReadRecords: 1, FinalRecords: 50,
		Linearized: 50, Recoveries: 1, Recovered: 1}
}

// work is the safety phase: clients run under faults.
func (r *Runner) work() error {
	c := r.crowd
	r.topology.Boot()
	if err := c.Create(); err != nil {
		if c.w.Err() != nil {
			return err
		}
		return fmt.Errorf("%w\n%s%s", err, c.state(), c.w.Tasks())
	}
	r.topology.Schedule()
	c.zonal.Schedule(c.noteZonalFault)
	r.forbidLosses()
	c.Start()
	c.planCalms(c.settings.Calms...)
	r.planOutage()
	c.aimer.pending = slices.Clone(c.settings.Aims)
	if err := c.w.RunUntil(c.Began().Add(c.settings.Duration)); err != nil {
		return err
	}
	if err := workOvertime(c); err != nil {
		return err
	}
	c.callFailer.settings = CallFaults{}
	c.zonal.Heal()
	if err := r.topology.Heal(); err != nil {
		return err
	}
	c.faultLog.Heal(c.w.Now())
	c.recorder.healed()
	c.aimer.healed, c.healedAt = true, c.w.Now()
	if err := r.outlastOutage(); err != nil {
		return err
	}
	// After a long outage the clients do much of their work only now, so the aims stay until they have finished.
	defer func() { c.aimer.pending = nil }()
	underFaults := c.ops
	err := c.FinishWork()
	c.exercised.Add(workOpsUnderFaults, underFaults)
	c.exercised.Add(workOpsHealed, c.ops-underFaults)
	return err
}

// finish is the liveness phase: every partition accepts and serves a record, a fresh client reads the same logs before
// and after kill -9, background work completes, and the stop is clean.
func (r *Runner) finish() error {
	c := r.crowd
	if c.damaged {
		return r.topology.FinishDamaged()
	}
	c.outwaitClockErrors()
	if err := c.awaitBackups(); err != nil {
		return err
	}
	if err := c.Progress(); err != nil {
		return err
	}
	c.progressed = true
	if err := c.settleFeatures(); err != nil {
		return err
	}
	c.Flush()
	if err := c.ReadBack(""); err != nil {
		return fmt.Errorf("read back: %w", err)
	}
	if err := c.readBackTransactions(); err != nil {
		return err
	}
	if err := c.readBackFeatures(); err != nil {
		return err
	}
	if err := c.commitTransactions(); err != nil { // the kill may catch their markers in flight
		return err
	}
	if err := r.topology.Restart(); err != nil {
		return err
	}
	if err := c.ReadBack("kill -9"); err != nil {
		return fmt.Errorf("read back after kill -9: %w", err)
	}
	if err := c.readBackTransactions(); err != nil {
		return fmt.Errorf("after kill -9: %w", err)
	}
	if err := c.readBackFeatures(); err != nil {
		return fmt.Errorf("after kill -9: %w", err)
	}
	if err := c.expireRecords(); err != nil {
		return err
	}
	if err := r.topology.AwaitQuiescence(); err != nil {
		return err
	}
	if err := r.loseObjects(); err != nil {
		return err
	}
	return r.topology.Stop()
}
