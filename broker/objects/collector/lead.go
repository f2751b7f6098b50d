package collector

import (
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/objectstore"
)

// Leader is the controller of this node.
type Leader interface {
	// Leads reports whether it leads, with everything applied that was committed before, and its term.
	Leads() (bool, uint64)
	// ProposeIn proposes in one term or not at all.
	ProposeIn(sc *host.Scope, cmd *metadatapb.Command, term uint64) (*metadatapb.Result, error)
	// Read is as of metadata.Service.
	Read(fn func(*metadata.State))
}

// Run collects while c leads, until sc ends. A new leader waits with its first sweep as a start does.
func Run(sc *host.Scope, h host.Host, cfg Config, store objectstore.Store, c Leader) error {
	return run(sc, h, cfg, store, c, dataStore)
}

// RunWALStore is Run for a separate WAL store, where only the keys of object WALs can be garbage.
func RunWALStore(sc *host.Scope, h host.Host, cfg Config, store objectstore.Store, c Leader) error {
	return run(sc, h, cfg, store, c, walStore)
}

// RunZonalStore is RunWALStore for a zonal store. It deletes only objects of WALs that have had zonal stores in this
// cluster: a restored copy of a cluster knows the WALs of its original, and may share the store with it.
func RunZonalStore(sc *host.Scope, h host.Host, cfg Config, store objectstore.Store, c Leader) error {
	return run(sc, h, cfg, store, c, zonalStore)
}

// storeKind says what a collector's store is used for.
type storeKind uint8

const (
	dataStore storeKind = iota
	walStore
	zonalStore
)

func run(sc *host.Scope, h host.Host, cfg Config, store objectstore.Store, c Leader, kind storeKind) error {
	var t *tenure
	var x *Collector // lasts as long as t, because a sweep compares its relay objects with the previous one's
	var sweepAt host.Time
	for {
		if err := h.Sleep(sc, cfg.Every); err != nil {
			return err
		}
		leads, term := c.Leads()
		switch {
		case !leads:
			if t != nil { // the work has passed to the next leader
				x.reportDeletion(nil)
				x.reportSweep(nil)
			}
			t = nil
			continue
		case t == nil || t.term != term:
			probe.Hit(probe.CollectorLeads)
			t = &tenure{Leader: c, term: term}
			sweepAt = h.Now().Add(cfg.First)
			x = New(h, cfg, store, t)
			x.may = t.lasts
			x.walsOnly = kind != dataStore
			x.zonal = kind == zonalStore
		}
		sweepAt = x.Round(sc, sweepAt)
	}
}

// tenure is one term of a leader.
type tenure struct {
	Leader
	term uint64
}

func (t *tenure) lasts() bool {
	leads, term := t.Leads()
	return leads && term == t.term
}

// Propose implements Books.
func (t *tenure) Propose(sc *host.Scope, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	return t.ProposeIn(sc, cmd, t.term)
}
