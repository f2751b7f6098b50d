package cluster

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/resident"
	"github.com/weirmq/weir/sim/workload"
)

// run is one plan at work. Everything in it is touched by tasks of the world only, one at a time.
type run struct {
	crowd  *workload.Crowd
	runner *workload.Runner
	plan   *workload.Plan
	set    *workload.Settings
	w      *sim.World
	nodes  []*node
	cloud  *sim.Cloud  // whose the volumes of WALs are; nil: every machine has all of them
	none   *sim.Volume // stands for one that is not there
	replay bool
	elastic
	routing *routing // nil without zone routing

	faults    fault.Plan
	strikes   []workload.Struck // that were carried out
	mistakes  workload.Mistakes
	holders   holders
	promises  *promises
	ledger    *workload.Ledger
	restarts  int
	crashes   []string // the places and moments of kills at calls
	counts    workload.ClusterCounts
	calm      bool     // everything that goes wrong has ended
	rolling   bool     // nodes that start from now on get the rolled --retention
	closing   bool     // the world ends
	rests     bool     // every node has stopped in order
	outgoing  []uint64 // members that are to be taken out of the quorum
	faultLog  *faultlog.Log
	clusterID string     // of the first node that started
	cutOff    bool       // the lasting cuts have begun
	residents int        // applications that were served in spite of them
	work      check.Work // of the checks of zones, and the events that met pending records
	ackedEnds ackedEnds
	pace      pace
}

// Run runs one seed: what it draws, or what the options say instead.
func Run(o workload.Options) *workload.Result {
	return newRun(o, o.Plan(Draw), false).whole()
}

// Replay runs a plan: its operations, its strikes and its faults, and nothing else but noise.
func Replay(p workload.Plan, o workload.Options) *workload.Result {
	o.Seed = p.Seed
	return newRun(o, &p, true).whole()
}

func newRun(o workload.Options, p *workload.Plan, replay bool) *run {
	r := &run{crowd: workload.NewCrowd(p), plan: p, set: &p.Settings, replay: replay, promises: newPromises()}
	r.holders.init(r)
	r.faultLog = workload.FaultLog(r.crowd)
	r.ledger = r.crowd.NewLedger()
	s := r.set
	cfg := sim.Config{Spare: func(string, string, int64, int64) bool { return false }}
	cfg.OnFault, cfg.OnKill, cfg.OnSynced, cfg.OnCall = r.onFault, r.onKill, r.onSynced, r.onCall
	cfg.OnMetadataRead = r.onMetadataRead
	workload.JudgeState(r.crowd, r.brokers)
	r.routing = newRouting(r, &cfg)
	r.runner, r.w = workload.NewRunner(r.crowd, r, o, replay, cfg)
	r.addCloud()
	r.addFleet()
	var lead []string
	for i := range s.Cluster.Nodes {
		n := &node{r: r, ClusterNode: &s.Cluster.Nodes[i]}
		n.m = r.w.Machine(n.Name)
		n.useDNS()
		n.enterZone()
		r.nodes = append(r.nodes, n)
		if n.Broker {
			lead = append(lead, n.kafka())
		}
	}
	r.crowd.Enter(r.w, lead, s.Cluster.Hints, workload.CrowdHooks{
		Acked: r.acked, State: r.state, Ending: r.ending, Metadata: r.newest,
	})
	if r.routing != nil {
		workload.UseZones(r.crowd, r.machineOf)
	}
	return r
}

// whole is the run with its phases and the verdict.
func (r *run) whole() *workload.Result {
	defer r.close()
	res := r.runner.Run()
	res.Crashes, res.Restarts, res.Ends = r.crashes, r.restarts, r.crowd.Ends()
	r.countElastic()
	res.Work.Add(resident.WorkServed, r.residents)
	res.Work.Merge(r.work)
	r.counts.Takeovers = r.holders.takes
	res.Cluster, res.Strikes, res.Audits = &r.counts, r.strikes, r.ledger.Audits()
	if res.Plan != nil {
		res.Plan.Faults = r.faults
	}
	return res
}

func (r *run) close() {
	r.closing = true
	_ = r.w.Close() // its failure is known
}

// Boot implements workload.Topology.
func (r *run) Boot() {
	for _, n := range r.nodes {
		if n.Late == 0 {
			n.boot()
		}
	}
}

// Schedule implements workload.Topology.
func (r *run) Schedule() {
	var servers []workload.Server
	for _, n := range r.nodes {
		if n.instance != nil {
			continue
		}
		servers = append(servers, workload.Server{Machine: n.m, Config: n.config})
		if n.Late > 0 {
			r.w.After(host.Time(n.Late), n.boot)
		}
	}
	r.planRetentionRoll()
	r.planStrikes()
	r.planAudits()
	r.planFleetEvents()
	r.mistakes.Audit = r.audit
	r.mistakes.Begin(r.crowd, r.ledger, servers...)
}

// explained adds what the nodes say of themselves.
func (r *run) explained(err error) error {
	if r.w.Err() != nil {
		return err
	}
	return fmt.Errorf("%w\n%s%s", err, r.state(), r.w.Tasks())
}

// onFault is called with each fault that is carried out.
func (r *run) onFault(s fault.Step) {
	r.crowd.Struck(s)
	if s.Kind != fault.Crash { // the strikes of the settings bring those about, in a replay too
		r.faults = append(r.faults, s)
	}
	if s.Kind == fault.SyncError {
		r.w.After(0, r.kept) // once it has struck
	}
}

// acked is told that a client heard that its batch is in the log.
func (r *run) acked(op *check.Op) {
	r.ledger.Acked(op)
	r.holders.acked(op)
	r.ackedEnds.note(op)
	r.pace.acked(op)
}

// onSynced is called with what a sync made durable.
func (r *run) onSynced(v *sim.Volume, path string, _ int64, b []byte) {
	if !strings.HasPrefix(v.Name(), sim.Shared) {
		return
	}
	if strings.HasSuffix(path, ".fence") {
		r.holders.word(b)
		return
	}
	r.holders.syncs(v, path, b)
}
