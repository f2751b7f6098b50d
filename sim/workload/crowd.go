package workload

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/zonalstores"
)

// Crowd is the clients of a world: what they have to do, what they share, and what they saw. It knows nothing of what
// runs weir but the addresses: one node in the worlds of this package, several in those of sim/cluster. Everything in
// it is touched by tasks of the world only, one at a time.
type Crowd struct {
	w        *sim.World
	plan     *Plan
	settings *Settings
	lead     []string // where clients of a cluster first ask who leads what; nil = there is one node
	hints    bool     // clients of a cluster believe the hints of answers
	guided   int      // clients that were given a guide
	zoning   zoning   // zero without zone routing

	history      check.History
	topicID      [16]byte // of the judged topic
	added        int32    // its partitions beyond those of the settings
	durable      *durableSet
	trims        *trimOracle
	batches      batchReader // what clients read
	producerIDs  map[int64]bool
	epochs       grantedEpochs
	aimer        aimer
	stateJudge   stateJudge
	callFailer   callFailer
	stores       walStores
	zonal        *zonalstores.Stores // nil without them
	faultLog     *faultlog.Log
	boots        map[string]host.Time // when a node last started on each machine
	transcript   *transcript          // nil unless the run is recorded
	recorder     *recorder            // likewise
	wallOffset   time.Duration        // of every node, once the clock errors have been waited out
	backupDue    func()               // takes a backup that waits for pending offsets
	backups      *backupOperator      // nil unless the run takes backups
	skew         *skewWatch           // nil unless a backup waits for a partly uploaded transaction
	killedAt     host.Time            // when a standalone server last died
	ends         []string             // the errors with which processes have ended
	exitedAt     host.Time            // when the last one exited by itself
	progressed   bool                 // every partition has taken a record since the faults ended
	featureOps   int                  // of ops
	features     []activeFeature
	messages     MessageStore         // nil without queues
	exercised    check.Work           // that the workload and its online oracles saw
	removable    map[check.Value]bool // acknowledged records that the broker may remove by now
	began        host.Time            // the clients' work
	healedAt     host.Time            // when the faults ended
	over         bool                 // the clients' work is over
	sealed       bool                 // the history is complete
	running      int                  // clients at work that must come to an end
	away         int                  // those at work that may be in trouble for ever
	actors       []*actor
	progressSeq  uint32 // of the values of those that look for progress
	between      map[fault.Kind]uint64
	damaged      bool // the only copy of something was spoilt
	extent       damageExtent
	damages      int      // … so often
	said         []string // what weir said to that, and what was spoilt
	ops          int      // operations carried out
	produced     int      // batches that were acknowledged
	read         bool     // some fetch has brought a record
	staleCommits int      // refused because their generation was over
	asking       int      // requests under way that metadata must answer

	judgedPeriods  []*judgedPeriod
	unanswered     unansweredRequests
	acceptedLosses []check.Partition // nil until the operator has accepted what a corruption has destroyed

	lostOffsets func(check.Partition, int64) bool // those that were lost with objects; may be nil
	lostIndexes []check.Partition                 // that were in those objects, or whose checkpoint was
	lostValues  []check.Value                     // of those objects

	answerer    string                      // the address of the node that acknowledges
	acked, told func(*check.Op)             // a client heard that its batch is in the log; what only the holder knows
	state       func() string               // of what runs weir, for the report of a run that stands still
	ending      func(string) bool           // the node at an address is down, or has lost its log and will be
	metadata    func(func(*metadata.State)) // shows the newest that any node has; optional
	beforeCheck func()                      // may shorten a complete history before it is checked; optional
}

// opsLeast is how many operations a run carries out before its clients' work is over, if it has so many and does
// not take too long.
const opsLeast = 2_000

// producedLeast is how many batches must have been acknowledged by then: in an outage of the store that lasts, clients
// do much to no avail.
const producedLeast = 60

// workMax is how long clients go on with the operations they have not done when the core is healed.
const workMax = 10 * time.Minute

// birthTakes bounds how long the node takes to serve a first topic, under all that goes wrong.
const birthTakes = 3 * time.Minute

func (c *Crowd) init(p *Plan) {
	c.plan, c.settings, c.durable = p, &p.Settings, newDurableSet()
	c.producerIDs, c.between = map[int64]bool{}, map[fault.Kind]uint64{}
	c.trims, c.epochs = newTrimOracle(c), grantedEpochs{}
	c.faultLog = newFaultLog(c.settings)
	c.boots = map[string]host.Time{}
	c.removable = map[check.Value]bool{}
	c.stateJudge.c = c
	c.startFeatures()
	n := 0
	for i := range p.Ops {
		n += max(1, len(p.Ops[i].Batches))
	}
	c.history.Ops = make([]check.Op, 0, n+n/16) // and what clients do unasked
}

// createTopic creates the judged topic.
func (c *Crowd) createTopic() error {
	return c.w.Do(c.w.Machine(adminMachine), func(h host.Host, sc *host.Scope) error {
		a := c.newActor(h, 100)
		defer a.wire.drop()
		for until := c.w.Now().Add(birthTakes); c.w.Now() < until; {
			code, err := a.create(sc, topicName, c.settings.Partitions)
			if err == nil && (code == 0 || code == codeTopicExists) && a.learnID(sc) {
				return nil
			}
			if err := h.Sleep(sc, 20*time.Millisecond); err != nil {
				return err
			}
		}
		return blame(oracleLiveness, "the topic could not be created within %v", birthTakes)
	})
}

// start starts a task for each client with its operations.
func (c *Crowd) start() {
	ops := map[int32][]*Op{}
	for i := range c.plan.Ops {
		op := &c.plan.Ops[i]
		ops[op.Client] = append(ops[op.Client], op)
	}
	for _, name := range []string{coreClients, farClients} {
		for _, k := range c.settings.Clients {
			if k.Machine == coreClients && name == coreClients {
				c.running++
			} else if k.Machine == farClients && name == farClients {
				c.away++
			}
		}
		c.w.Machine(name).Boot(func(h host.Host, sc *host.Scope) {
			for _, k := range c.settings.Clients {
				if k.Machine == name {
					a := c.newActor(h, k.ID)
					a.ops, a.role, a.far = ops[k.ID], k.Role, k.Machine == farClients
					a.byID, a.first, a.timeless, a.both = k.ByID, k.First, k.Timeless, k.Role != RoleAdmin
					a.skipsSync = k.SkipsSync
					a.wire.library = libraryOf(&k, c.plan.Seed)
					a.wire.holder = c.newRequestHolder(&k)
					if len(c.settings.Calms) > 0 && (uint64(k.ID)+c.plan.Seed)%2 == 0 {
						a.wire.unanswered = &c.unanswered
					}
					c.actors = append(c.actors, a)
					h.Go(sc, "client."+string(k.Role), a.loop)
				}
			}
			_ = h.Sleep(sc, 24*time.Hour) // until the world ends
		})
	}
}

// finishWork lets the clients go on until they have done enough. Producers that catch up after an outage can do all
// of it while every reader still waits for its connection.
func (c *Crowd) finishWork() error {
	limit := c.w.Now().Add(workMax)
	return c.w.Run(func() bool {
		ops, least := operationsOf(c)
		enough := ops >= least && (c.produced >= producedLeast && c.read || c.damaged)
		done := c.running == 0 && (c.away == 0 || c.settings.Freeze != "")
		c.over = c.over || done || enough || c.w.Now() > limit
		if c.w.Now() > limit.Add(time.Minute) {
			c.fail(oracleLiveness, "%d clients did not finish after healing", c.running)
		}
		return c.over && c.running == 0
	})
}

func (c *Crowd) newActor(h host.Host, id int32) *actor {
	a := &actor{
		c: c, id: id, h: h, producerID: -1,
		wire: wireClient{h: h, addr: nodeAddr, id: fmt.Sprintf("sim-%d", id), timeout: requestTimeout,
			hopeless: &c.damaged},
		sequence: map[int32]int64{}, positions: map[int32]int64{}, session: map[int32]int{},
		deleted: map[check.Value]bool{},
	}
	if c.lead != nil {
		c.guided++
		a.wire.guide = newGuide(c.lead, c.guided, c.hints)
		a.wire.zone = newZoneView(c, id)
	}
	a.wire.mixedUp = func(got, want int32) {
		c.fail(oracleAnswer, "client %d got the response to request %d instead of %d", id, got, want)
	}
	return a
}

// uploaded is called with the bytes of a put that took effect: what is uploaded must have been durable before (rule
// 32), for a commit may become durable before the WAL does. A put to a WAL of objects is what makes it durable.
func (c *Crowd) uploaded(key string, b []byte) {
	if strings.HasPrefix(key, RelayPrefix) {
		checkRelayObject(c, key, b)
		return
	}
	if !c.zonal.Stored(key, b) {
		return
	}
	upload := !strings.HasPrefix(key, "wal/") && !zonalstores.Owns(key)
	for v := range tokens(b) {
		if upload && c.durable.at(v) == 0 {
			c.fail(oracleUploaded, "%s is in object %s but is not durable", v, key)
		}
		c.durable.add(v, c.w.Now())
		if c.backupDue != nil && zonalstores.Owns(key) && !c.backupAwaitsOffsets() {
			c.takeDueBackup(zonalAcknowledgement)
		}
	}
	c.backUpIfSkewed(b)
}

// awaited tells whether some client waits for the answer to a produce.
func (c *Crowd) awaited() bool {
	for _, a := range c.actors {
		for i := range a.batches {
			if !a.batches[i].ended {
				return true
			}
		}
	}
	return false
}

// struck counts a fault that hits target between an effect and its acknowledgement: some batch is durable, its client
// has not heard, and target has a part in that.
func (c *Crowd) struck(kind fault.Kind, target string) {
	if kind == fault.Buggify { // whose target is a place in the code
		target = ""
	}
	for _, a := range c.actors {
		for i := range a.batches {
			if s := &a.batches[i]; !s.ended && c.durable.at(s.Values[0]) > 0 && a.concerns(target) {
				c.between[kind]++
				return
			}
		}
	}
}

// concerns tells whether a fault's target has a part in what a waits for: its machine, the node that it asked, the
// store, or a link between two of them. "" is a client that does the fault itself.
func (a *actor) concerns(target string) bool {
	machine := coreClients
	if a.far {
		machine = farClients
	}
	node := ""
	if a.wire.line != nil {
		node, _, _ = strings.Cut(a.wire.line.broker(), ":")
	}
	target, _, _ = strings.Cut(target, ":")
	for end := range strings.SplitSeq(target, ">") {
		if end != "" && end != machine && end != node && end != sim.StoreNode {
			return false
		}
	}
	return true
}

// count counts a fault that a client carried out.
func (c *Crowd) count(kind fault.Kind) {
	c.w.CountFault(kind)
	c.recorder.fault(fault.Step{Kind: kind})
	c.struck(kind, "")
}

// brokerClockError bounds the clock errors of all machines that run weir, from a time on.
func (c *Crowd) brokerClockError(since host.Time) (e sim.ClockError) {
	for _, m := range c.w.Machines() {
		if !slices.Contains(clientMachines, m.Name()) {
			e = e.Union(m.ClockError(since))
		}
	}
	return e
}

// fired is how often a kind of fault happened so far.
func (c *Crowd) fired(kind fault.Kind) uint64 { return c.w.Fired()[kind].Count }

func (c *Crowd) faultCounts() []FaultCount {
	var list []FaultCount
	for _, f := range c.w.Fired() {
		list = append(list, FaultCount{f.Fault, f.Count, c.between[f.Fault]})
	}
	return list
}

// asks counts what is asked of metadata until the function it returns is called.
func (c *Crowd) asks() (done func()) {
	c.asking++
	return func() { c.asking-- }
}

// fail ends the run with the finding of an oracle.
func (c *Crowd) fail(oracle, format string, args ...any) { c.w.Fail(blame(oracle, format, args...)) }
