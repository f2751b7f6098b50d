package cluster

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/backlog"
	"github.com/weirmq/weir/sim/internal/faultlog"
	"github.com/weirmq/weir/sim/internal/zonalstores"
	"github.com/weirmq/weir/sim/workload"
)

// settleTime is how long the healed cluster has for what no client waits for.
const settleTime = host.Time(2 * time.Minute)

// FinishDamaged implements workload.Topology.
func (r *run) FinishDamaged() error {
	read := func() error { return r.crowd.ReadWhatIsLeft(func() *fsck.Report { return r.look(fsck.Options{}) }) }
	if err := read(); err != nil {
		return err
	}
	if err := workload.ReadAgainAfterDamage(r.crowd, r.Restart, read); err != nil || len(r.set.Calms) == 0 {
		return err
	}
	lost, err := r.acceptLosses()
	if err != nil {
		return err
	}
	return workload.GoOnAfterLoss(r.crowd, lost)
}

// Restart implements workload.Topology.
func (r *run) Restart() error {
	for _, n := range r.nodes {
		if n.m.Alive() && !n.gone {
			n.m.KillWith(sim.KeepUnsynced) // onKill starts it again
		}
	}
	return nil
}

// Stop implements workload.Topology.
func (r *run) Stop() error {
	if err := r.mistakes.BeforeStop(); err != nil {
		return err
	}
	r.retireFleet()
	// The last writes may have made the autoscaler launch an instance.
	if err := awaitStarts(r); err != nil {
		return err
	}
	if err := r.cutForGood(); err != nil {
		return err
	}
	if err := r.stopAll(); err != nil {
		return err
	}
	r.rests = !r.cutOff && !slices.ContainsFunc(r.nodes, func(n *node) bool { return n.gone })
	r.audit("after the stop")
	r.closing = true
	return r.mistakes.Finish()
}

// awaitStarts gives the nodes that are starting settleTime to serve.
func awaitStarts(r *run) error {
	booting := func(n *node) bool { return !n.gone && n.up == nil }
	until := r.w.Now() + settleTime
	return r.w.Run(func() bool { return !slices.ContainsFunc(r.nodes, booting) || r.w.Now() > until })
}

// AwaitQuiescence requires that the cluster comes to rest within settleTime, and that it takes no longer to delete
// each orphan object and to upload the next pending record.
func (r *run) AwaitQuiescence() error {
	// A merge stores its objects in turn and commits them together, so on a slow store they would pass for orphans.
	restoreLatency := sim.LimitStoreLatency(r.w)
	defer restoreLatency()
	watch := backlog.New(r.w.Now(), settleTime)
	for {
		if err := r.w.RunUntil(r.w.Now() + host.Time(time.Second)); err != nil {
			return err
		}
		left, expired := r.left(), watch.Expired(r.w.Now())
		overdue, done := watch.Observe(r.w.Now(), backlogOf(r, watch, len(left) == 0))
		if len(overdue) > 0 || len(left) > 0 && expired {
			return r.explained(workload.Blame("liveness:Rest", "not quiescent within %v: %s", settleTime.Sub(0),
				strings.Join(append(left, overdue...), "; ")))
		}
		if done && len(left) == 0 {
			return nil
		}
	}
}

// backlogOf lists the pending uploads and the orphan objects. fsck is slow, so it runs only when it can decide the
// result, which needs a cluster that is otherwise at rest.
func backlogOf(r *run, watch *backlog.Watch, atRest bool) (items []string) {
	best := r.best()
	if best == nil {
		return nil
	}
	orphans, _ := best.Orphans(r.keys())
	orphans = append(workload.WithoutTombstones(r.w, orphans), r.crowd.ZonalOrphans(best)...)
	for _, key := range r.keys() {
		if strings.HasPrefix(key, workload.RelayPrefix) {
			orphans = append(orphans, key)
		}
	}
	if atRest && (len(orphans) == 0 || watch.Expired(r.w.Now())) {
		var leaks []string
		items, leaks = watch.Stored(r.look)
		orphans = append(orphans, leaks...)
	}
	slices.Sort(orphans)
	for _, key := range slices.Compact(orphans) {
		items = append(items, "the object "+key+" is orphaned")
	}
	return items
}

// left says what a cluster at rest does not have, apart from its backlog.
func (r *run) left() (list []string) {
	for _, n := range r.nodes {
		switch {
		case n.member != 0:
			list = append(list, "the controller of "+n.Name+" is not removed")
		case n.gone:
		case n.up == nil, n.rejoining():
			list = append(list, n.Name+" does not serve")
		}
	}
	for _, id := range r.outgoing {
		list = append(list, fmt.Sprintf("controller %x is not removed", id))
	}
	list = append(list, r.settingsLeft()...)
	best := r.best()
	if best == nil {
		return append(list, "no node knows the metadata")
	}
	best.Metadata().Read(func(s *metadata.State) {
		list = append(append(append(list, unsettled(s)...), r.volumesLeft(s)...), r.astray(s)...)
		list = append(list, r.elasticLeft(s)...)
		list = append(list, r.unforgotten(s)...)
	})
	if _, missing := best.Orphans(r.keys()); len(missing) > 0 {
		list = append(list, fmt.Sprintf("%d objects are missing: %v", len(missing), missing))
	}
	return list
}

// volumesLeft names the rings that nobody needs and that are there: in a cloud each is a volume that is paid for.
func (r *run) volumesLeft(s *metadata.State) (list []string) {
	for _, w := range s.WALs() {
		if w.State != metadatapb.WalState_WAL_STATE_RELEASED || w.Lost || w.OfObjects() {
			continue
		}
		if slices.Contains(r.volume(w.Volume).Files(), walFile(w.ID)) {
			list = append(list, fmt.Sprintf("the ring of released WAL %s of broker %d is not deleted", w.ID, w.Broker))
		}
	}
	return list
}

// unsettled says what metadata has that a cluster at rest does not have.
func unsettled(s *metadata.State) (list []string) {
	for _, w := range s.WALs() {
		switch {
		case w.State == metadatapb.WalState_WAL_STATE_RECOVERING:
			list = append(list, fmt.Sprintf("WAL %s of broker %d is to be recovered, held: %v by %d", w.ID, w.Broker, w.Held,
				w.Holder))
		case !w.Held && w.State == metadatapb.WalState_WAL_STATE_OPEN:
			list = append(list, fmt.Sprintf("WAL %s of broker %d is open but has no holder", w.ID, w.Broker))
		}
	}
	return list
}

// keys are the keys of the store, without those of a start's probe that a crash cut short.
func (r *run) keys() []string {
	isOther := func(k string) bool { return strings.HasPrefix(k, "probe/") || zonalstores.Owns(k) }
	return slices.DeleteFunc(r.w.Objects(), isOther)
}

// stopAll stops every node in order, all at once, as one stops a cluster. Who cannot tell the controllers that it
// stopped, because most of them have, has stopped all the same.
func (r *run) stopAll() error {
	stopping := 0
	for _, n := range r.nodes {
		if n.gone {
			continue
		}
		if n.up == nil {
			return r.explained(workload.Blame("liveness", "%s does not serve at the end", n.Name))
		}
		n.supervisor.Ending = true
		stopping++
		r.faultLog.Begin(faultlog.Down, "stop", n.Name, r.w.Now())
		n.m.Host().Go(nil, "supervisor.stop", func(sc *host.Scope) {
			defer func() { stopping-- }() // also if the autoscaler terminates its instance meanwhile
			if err := n.supervisor.Stop(sc, n.up.Stop); err != nil {
				n.supervisor.NoteEnd(fmt.Errorf("stop: %w", err))
			}
		})
	}
	until := r.w.Now() + settleTime
	return r.w.Run(func() bool {
		if stopping > 0 && r.w.Now() > until {
			r.w.Fail(r.explained(workload.Blame("liveness", "%d nodes do not stop", stopping)))
		}
		return stopping == 0
	})
}

// state is what the nodes say of themselves, for the report of a run that stands still.
func (r *run) state() string {
	var b strings.Builder
	for _, n := range r.nodes {
		fmt.Fprintf(&b, "  %s: machine up %v, serves %v, gone %v\n", n.Name, n.m.Alive(), n.up != nil, n.gone)
	}
	r.newest(func(s *metadata.State) { describe(&b, s) })
	b.WriteString(r.describeScalers())
	for _, e := range r.crowd.Ends() {
		fmt.Fprintf(&b, "  ended: %s\n", e)
	}
	return b.String()
}

// describe prints brokers, WALs and partitions.
func describe(b *strings.Builder, s *metadata.State) {
	index, _ := s.Index()
	fmt.Fprintf(b, "  metadata at index %d\n", index)
	for _, x := range s.Brokers() {
		fmt.Fprintf(b, "  broker %d epoch %d: live %v, draining %v\n", x.ID, x.Epoch, x.Live, x.Draining)
	}
	for _, w := range s.WALs() {
		fmt.Fprintf(b, "  WAL %s of broker %d: %v, generation %d, held %v by %d/%d, open ranges %d\n", w.ID, w.Broker,
			w.State, w.Generation, w.Held, w.Holder, w.HolderEpoch, w.OpenRanges)
	}
}
