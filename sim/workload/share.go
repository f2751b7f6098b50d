package workload

import (
	"math/rand/v2"
	"time"
	"uuid"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
)

// What sim/cluster takes from this package: the draw of a load, the crowd of clients, the verdict.

// Machines of clients, and of who creates the topic and reads everything back.
const (
	CoreClients  = coreClients
	FarClients   = farClients
	AdminMachine = adminMachine
	// StoreSide is the object store as a side of a link.
	StoreSide = storeSide
	// Topic is the judged topic.
	Topic = topicName
)

// Stream returns the generator of one named thing in a seed.
func Stream(seed uint64, name string, n int32) *rand.Rand { return stream(seed, name, n) }

// Between draws a duration, of all orders of magnitude alike.
func Between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return between(rng, least, most)
}

// Load draws the sizes of a node, clients and latencies, as for a run of one node.
func Load(rng *rand.Rand) Settings {
	s := Plain()
	s.Duration = time.Duration(9+rng.IntN(14)) * time.Second
	s.Partitions = 1 + rng.Int32N(6)
	s.drawNode(rng)
	s.drawClients(rng)
	s.drawLatencies(rng)
	s.drawHabits(rng)
	s.Crash = CrashSettings{}
	return s
}

// DrawRates draws which faults strike at a rate.
func (s *Settings) DrawRates(rng *rand.Rand) { s.drawRates(rng) }

// Faults are the rates as the simulator takes them.
func (s *Settings) Faults() sim.Faults { return s.faults() }

// NewPlan returns a plan of the settings with every operation of every client drawn.
func NewPlan(seed uint64, s Settings) *Plan {
	p := &Plan{Format: planFormat, Seed: seed, Settings: s}
	p.Ops = drawOps(seed, &p.Settings)
	return p
}

// Count counts a fault that nobody injects: something of its kind has happened.
func (c *Crowd) Count(kind fault.Kind) { c.count(kind) }

// NewCrowd returns the clients of a plan.
func NewCrowd(p *Plan) *Crowd {
	c := &Crowd{}
	c.init(p)
	c.acked, c.told = func(*check.Op) {}, func(*check.Op) {}
	c.state, c.ending = func() string { return "" }, func(string) bool { return false }
	return c
}

// CrowdHooks are what a world is told by its clients, and asked.
type CrowdHooks struct {
	Acked  func(*check.Op)   // a client heard that its batch is in the log
	State  func() string     // of what runs weir, for the report of a run that stands still
	Ending func(string) bool // the node at an address is down, or has lost its log and will be

	Metadata func(func(*metadata.State)) // shows the newest that any node has; optional
}

// Enter puts the clients into a world. They ask the addresses first who leads what, and go where an answer says that
// the leader is if they believe in hints.
func (c *Crowd) Enter(w *sim.World, addrs []string, hints bool, hooks CrowdHooks) {
	c.w, c.lead, c.hints = w, addrs, hints
	c.acked, c.state, c.ending = hooks.Acked, hooks.State, hooks.Ending
	c.metadata = hooks.Metadata
}

// Repeats tells whether a message of a client may arrive twice.
func (c *Crowd) Repeats(from, to string, message []byte) bool { return c.repeats(from, to, message) }

// Create creates the judged topic.
func (c *Crowd) Create() error {
	err := c.createTopic()
	if err == nil && c.settings.Core && len(c.settings.clientsIn(RoleTransactor)) > 0 {
		err = c.prepareTransactions()
	}
	c.began = c.w.Now()
	return err
}

// Began is when the clients' work began.
func (c *Crowd) Began() host.Time { return c.began }

// Start lets the clients begin.
func (c *Crowd) Start() { c.start() }

// FinishWork lets the clients go on until they have done enough.
func (c *Crowd) FinishWork() error { return c.finishWork() }

// Progress demands that every partition takes a record and serves it, and that offsets can be committed and read.
func (c *Crowd) Progress() error { return c.progress() }

// Flush ends the history.
func (c *Crowd) Flush() { c.flush() }

// ReadBack reads every partition with a fresh client. What was read before has to be there still.
func (c *Crowd) ReadBack(after string) error {
	logs, err := c.readBack()
	if err != nil {
		return err
	}
	before := c.history.Logs
	c.history.Logs = logs
	if before == nil {
		return nil
	}
	return sameLogs(before, logs, after)
}

// Owes returns the frames of a WAL that hold what was acknowledged and is nowhere else, and behind which another frame
// says that they were durable. look is fsck's view of now.
func (l *Ledger) Owes(look func(fsck.Options) *fsck.Report, id uuid.UUID) []uint64 {
	return l.owedFrames(look, func(p fsck.Place) bool { return p.WAL == id })
}

// Spoil writes over one of the frames of the ring in a file. It returns whether there was one in one piece.
func (c *Crowd) Spoil(frames []uint64, v *sim.Volume, path string, pick uint64) bool {
	how, ok := spoilOne(pick, v, path, c.settings.Node.WALCapacity, frames)
	if ok {
		c.walSpoilt(how)
	}
	return ok
}

// Spoilt tells whether the only copy of something was damaged.
func (c *Crowd) Spoilt() bool { return c.damaged }

// ReadWhatIsLeft ends a history beyond the promise: what cannot be read must be what fsck finds damaged.
func (c *Crowd) ReadWhatIsLeft(look func() *fsck.Report) error {
	if err := c.readWhatIsLeft(); err != nil {
		return err
	}
	return c.unexplained(look())
}

// OldMarks is told that a broker whose reads only a lease vouches for has a clock that runs badly.
func (c *Crowd) OldMarks() { c.history.OldMarks = true }

// BeginStaleLease notes that a broker which has no fence word holds its lease although it is fenced. Call end once it
// no longer does.
func BeginStaleLease(c *Crowd) (end func()) {
	n := len(c.history.StaleLeases)
	c.history.StaleLeases = append(c.history.StaleLeases, check.StaleLease{From: int64(c.w.Now()), To: check.NoReturn})
	return func() { c.history.StaleLeases[n].To = int64(c.w.Now()) }
}

// Synced is told of bytes of a file that are durable now.
func (c *Crowd) Synced(file string, b []byte) { c.durable.scanWrite(file, b, c.w.Now()) }

// KeptOn follows a crash or a failed sync. What a volume has kept of unsynced writes is as durable from now on as what
// was synced.
func (c *Crowd) KeptOn(v *sim.Volume) {
	for _, path := range v.Files() {
		if b, ok := v.LendDurable(path); ok {
			c.durable.scanFile(b, c.w.Now())
		}
	}
}

// Uploaded is told of a put that took effect.
func (c *Crowd) Uploaded(key string, b []byte) { c.uploaded(key, b) }

// DurableAt returns when a value was first durable, 0 for never.
func (c *Crowd) DurableAt(v check.Value) host.Time { return c.durable.at(v) }

// OnDurable has fn called with each value that becomes durable, at that instant.
func (c *Crowd) OnDurable(fn func(check.Value)) { c.durable.first = fn }

// Struck counts a fault that the world carried out.
func (c *Crowd) Struck(s fault.Step) { c.struck(s.Kind, s.Target) }

// Answerer returns the address of the node from which CrowdHooks.Acked has it.
func (c *Crowd) Answerer() string { return c.answerer }

// Ops returns how many operations were carried out.
func (c *Crowd) Ops() int { return c.ops }

// Blame returns an error as the finding of an oracle.
func Blame(oracle, format string, args ...any) error { return blame(oracle, format, args...) }

// Fail ends the run with the finding of an oracle.
func (c *Crowd) Fail(oracle, format string, args ...any) { c.fail(oracle, format, args...) }

// Result is what the run came to: err, or what the judge says to the history.
func (c *Crowd) Result(err error, least check.Counts, before []probe.Count) *Result {
	c.history.DurableAt = c.durable.list()
	messaging().AddInterruptions(&c.history.Features, c.faultLog)
	if err == nil && c.beforeCheck != nil {
		c.beforeCheck()
	}
	if err == nil {
		err = c.stateJudge.unexcused(c.history.Logs)
	}
	res := &Result{
		Seed: c.plan.Seed, Virtual: c.w.Now().Sub(0), Ops: c.ops, Fired: c.w.Fired(), Faults: c.faultCounts(),
		History: &c.history, Settings: *c.settings, Err: err, At: c.w.Now(), Fenced: c.staleCommits,
		Beyond: c.damaged, Said: c.said, Hash: c.w.Hash(), Events: c.w.Events(), Probes: since(before),
	}
	if err == nil {
		c.trims.lowerCounts(&least)
		res.Verdict = check.Judge(&c.history, least)
		res.Work.Merge(c.exercised)
		res.Work.Merge(res.Verdict.Work)
		if !res.Verdict.OK() {
			kind := check.Undecided
			if len(res.Verdict.Violations) > 0 {
				kind = res.Verdict.Violations[0].Kind
			}
			res.Err = blame("history:"+string(kind), "seed %d: %s", c.plan.Seed, res.Verdict)
		}
	}
	res.Oracle = oracleOf(res.Err)
	return res
}

// Recorded is the plan of a run that came to res. That of a failure is without the operations that clients never got
// to: those changed nothing, and who takes them away by trial changes the timing that the failure may need.
func (c *Crowd) Recorded(res *Result) Plan {
	p := *c.plan
	if res.Oracle == "" {
		return p
	}
	left := map[int32]int{}
	for _, a := range c.actors {
		left[a.id] = a.reached
	}
	p.Ops = nil
	for _, op := range c.plan.Ops {
		if left[op.Client] > 0 {
			left[op.Client]--
			p.Ops = append(p.Ops, op)
		}
	}
	return p
}

// Ends tells whether a fault may end the process of the node that it strikes.
func Ends(k fault.Kind) bool { return faultlog.KindOf(k) == faultlog.DiskError }

// Recovered notes that a node was started again.
func (c *Crowd) Recovered() { c.history.Recoveries = append(c.history.Recoveries, int64(c.w.Now())) }
