package health

import (
	"slices"
	"sync/atomic"
)

// Waits records what a node is waiting for while it starts or its broker registers again. A nil Waits records nothing.
type Waits struct{ store, walStore, quorum, upgrade atomic.Bool }

// SetStore records whether the object store is unreachable.
func (w *Waits) SetStore(unreachable bool) {
	if w != nil {
		w.store.Store(unreachable)
	}
}

// SetWALStore records whether a separate WAL store is unreachable.
func (w *Waits) SetWALStore(unreachable bool) {
	if w != nil {
		w.walStore.Store(unreachable)
	}
}

// SetQuorum records whether the controller quorum is unreachable.
func (w *Waits) SetQuorum(unreachable bool) {
	if w != nil {
		w.quorum.Store(unreachable)
	}
}

// SetUpgrade records whether the cluster's feature level is too low for the node to run.
func (w *Waits) SetUpgrade(needed bool) {
	if w != nil {
		w.upgrade.Store(needed)
	}
}

// Upgrade returns what SetUpgrade has recorded.
func (w *Waits) Upgrade() bool { return w != nil && w.upgrade.Load() }

// upgradeNeeded is the problem of a node that runs only its controller.
var upgradeNeeded = Problem{FeatureLevelLow, "the cluster's feature level is too low for this version, so its " +
	"brokers wait; run `weir cluster upgrade` once every node has this version", true}

// NotStarted returns the report of the function NotStarted, with a problem added for each thing that the node waits
// for.
func (w *Waits) NotStarted() Report { return w.explain(NotStarted()) }

// Rejoining is the report of a running node whose broker is between two epochs. f has no facts of the broker.
func (w *Waits) Rejoining(f Facts) Report {
	r := Evaluate(f)
	r.Ready = false
	r.Problems = slices.Insert(r.Problems, 0,
		Problem{Fenced, "the broker's epoch has ended; it is registering again and needs no restart", true})
	return w.explain(r)
}

func (w *Waits) explain(r Report) Report {
	if w == nil {
		return r
	}
	if w.store.Load() && !r.Has(StoreUnreachable) {
		r.Problems = append(r.Problems, Problem{StoreUnreachable, "waiting for the object store; see the log", true})
	}
	if w.walStore.Load() && !r.Has(WALStoreUnreachable) {
		r.Problems = append(r.Problems, Problem{WALStoreUnreachable, "waiting for the WAL store; see the log", true})
	}
	if w.upgrade.Load() && !r.Has(FeatureLevelLow) {
		r.Problems = append(r.Problems, upgradeNeeded)
	}
	if w.quorum.Load() && !r.Has(NoQuorum) {
		r.Problems = append(r.Problems, Problem{NoQuorum, "waiting for controller quorum", true})
	}
	return r
}
