package workload

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/internal/backlog"
	"github.com/weirmq/weir/wal/objectwal"
)

// Restart implements Topology.
func (r *run) Restart() error {
	if stream(r.plan.Seed, "rest", 0).IntN(2) == 0 { // a restart makes garbage of much that a node leaves behind
		if err := r.AwaitQuiescence(); err != nil {
			return fmt.Errorf("without a restart: %w", err)
		}
	}
	r.manual = true
	if err := r.diskless.takeOver(); err != nil {
		return err
	}
	r.m.KillWith(sim.KeepUnsynced)
	r.manual = false
	r.diskless.loseDirectory()
	r.restarts++
	r.Boot()
	return nil
}

// Heal ends all that goes wrong at the core, and lets a drawn trouble of the far clients stay for ever.
func (r *run) Heal() error {
	r.crash.hurry()
	if err := r.w.RunUntil(r.w.Now().Add(50 * time.Millisecond)); err != nil {
		return err
	}
	r.crash.stop()
	r.calm = true
	r.diskless.endRival()
	r.w.Calm()
	if r.settings.Freeze == "" {
		return nil
	}
	far := r.w.Machine(farClients)
	switch r.settings.Freeze {
	case FreezePaused:
		far.Pause(24 * time.Hour)
	case FreezeCut:
		r.w.Block(farClients, nodeMachine)
		r.w.Block(nodeMachine, farClients)
	case FreezeDeaf:
		r.w.Block(nodeMachine, farClients)
	case FreezeMute:
		r.w.Block(farClients, nodeMachine)
	}
	return nil
}

// nodeState is what the node says of itself, for the report of a run that stands still.
func (r *run) nodeState() string {
	if r.node == nil {
		return "  the node is down\n"
	}
	log, engine := r.node.Broker().Log(), r.node.Broker().Engine().Stats()
	return fmt.Sprintf("  WAL trimmed to %d, durable to %d, end %d, %+v\n  streams: %+v\n", log.Trimmed(), log.Durable(),
		log.End(), log.Stats(), engine)
}

// AwaitQuiescence requires that the store holds every object that metadata refers to, that each other object is
// deleted within settleTime (those of deleted topics, abandoned uploads and late PUTs), and that the upload of the
// records in the WAL never stands still for that long.
func (r *run) AwaitQuiescence() error {
	// A merge stores its objects in turn and commits them together, so on a slow store they would pass for orphans.
	restoreLatency := sim.LimitStoreLatency(r.w)
	defer restoreLatency()
	watch := backlog.New(r.w.Now(), settleTime)
	for {
		if err := r.w.RunUntil(r.w.Now() + host.Time(time.Second)); err != nil {
			return err
		}
		expired := watch.Expired(r.w.Now())
		if r.node == nil && expired {
			return blame(oracleLiveness, "the node is down %v after its clients have finished", settleTime.Sub(0))
		}
		if r.node == nil {
			continue
		}
		orphans, missing := r.node.Orphans(r.keys())
		if len(missing) > 0 {
			return blame(oracleOrphans, "%d objects are missing: %v\n%s", len(missing), missing, r.audits.say())
		}
		orphans = append(WithoutTombstones(r.w, orphans), r.ZonalOrphans(r.node)...)
		var pending, leaks []string
		if len(orphans) == 0 || expired { // fsck is slow, so it runs only when it can decide the result
			pending, leaks = watch.Stored(r.audits.look)
			orphans = slices.Compact(slices.Sorted(slices.Values(append(orphans, leaks...))))
		}
		overdue, done := watch.Observe(r.w.Now(), append(orphans, pending...))
		switch {
		case !done:
		case len(overdue) == 0:
			return nil
		case slices.Equal(overdue, pending):
			return blame(oracleLiveness, "after %v, %s\n%s", settleTime.Sub(0), pending[0], r.nodeState())
		default:
			return blame(oracleOrphans, "orphaned for %v: %v\n%s", settleTime.Sub(0), overdue, r.audits.say())
		}
	}
}

// keys are the keys of the store, without those of a start's probe that a crash cut short.
func (r *run) keys() []string {
	return slices.DeleteFunc(r.objectKeys(), func(k string) bool { return strings.HasPrefix(k, "probe/") })
}

// WithoutTombstones removes the tombstones of WALs from a list of orphan objects, because no tombstone is ever deleted.
// A WAL has two if a recoverer's failed PUT lands after the object that had taken its key is gone.
func WithoutTombstones(w *sim.World, orphans []string) []string {
	return slices.DeleteFunc(orphans, func(key string) bool {
		_, _, isWAL := objectwal.ParseKey(key)
		object, _ := w.Object(key)
		return isWAL && isTombstone(object)
	})
}

// Stop ends the node in order.
func (r *run) Stop() error {
	if err := r.mistakes.BeforeStop(); err != nil {
		return err
	}
	if r.node == nil {
		return blame(oracleLiveness, "the node does not serve at the end")
	}
	err := r.w.Do(r.m, func(_ host.Host, sc *host.Scope) error { return r.supervisor.Stop(sc, r.node.Stop) })
	if err != nil {
		return blame(oracleLiveness, "the node does not stop: %w", err)
	}
	r.audits.audit("after the stop", true)
	r.closing = true
	return r.mistakes.Finish()
}
