package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/objects/collector"
	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
)

// ZonalStore is a single-zone object store in front of the bucket of object WALs; see Config.Zonal.
type ZonalStore = bucket.ZonalStore

// ZonalConfig is the zonal stores that a node should use now.
type ZonalConfig = bucket.ZonalConfig

// ErrZonalStores is returned when a node's zonal stores are misconfigured, or lack those that a recovery or a restore
// needs.
var ErrZonalStores = bucket.ErrZonalStores

// zonalSweepCheck is how soon a zonal store that is added gets its collector.
const zonalSweepCheck = 5 * time.Second

// openZonal reads the configuration of the zonal stores. It makes no request.
func (ws *walStores) openZonal(n *Node) (err error) {
	ws.AbandonZonal = n.cfg.AbandonZonalStores
	if n.cfg.Zonal == nil {
		return nil
	}
	wrap := func(store objectstore.Store) objectstore.Store { return withFaults(n.h, store) }
	ws.Zonal, err = bucket.NewZonalStores(n.h, n.cfg.Rack, n.cfg.Zonal, wrap)
	return err
}

// checkZonal marks the zonal stores before the broker first registers, and refuses a wrong configuration. Once the
// node serves, a wrong configuration is only reported: the bucket stands in, and an exit would help nobody.
func (ws *walStores) checkZonal(sc *host.Scope, n *Node) error {
	if len(ws.Zonal.Current()) == 0 || n.serves.Load() {
		return nil
	}
	ws.Zonal.AllowMarking()
	if err := ws.Zonal.Check(sc); err != nil {
		return err
	}
	var listed []metadata.ZonalStore
	n.Metadata().Read(func(s *metadata.State) { listed = bucket.ListedStores(s) })
	return ws.Zonal.CheckSites(listed)
}

// watchZonal starts the task that follows the configuration and the health of the zonal stores.
func (n *Node) watchZonal() {
	stores := n.wals.Zonal
	if stores == nil {
		return
	}
	if n.has(rpc.RoleBroker) {
		stores.AllowMarking()
	}
	leads := func() bool {
		if n.controller == nil {
			return false
		}
		leads, _ := n.controller.Leads()
		return leads
	}
	n.h.Go(n.guard.tasks, "node.zonal", func(sc *host.Scope) { stores.Watch(sc, leads) })
}

// zonalProblems returns what health says about the zonal stores.
func (n *Node) zonalProblems() []health.Problem {
	var listed []metadata.ZonalStore
	if n.has(rpc.RoleBroker) {
		n.Metadata().Read(func(s *metadata.State) { listed = bucket.ListedStores(s) })
	}
	return n.wals.Zonal.Problems(listed)
}

// ZonalStoreTotals is the calls to one zonal store, by operation.
type ZonalStoreTotals struct {
	Zone   string
	Totals []objectstore.Total
}

// ZonalTotals returns the calls to each of the node's zonal stores. They are not among those of Node.Store.
func ZonalTotals(n *Node) (totals []ZonalStoreTotals) {
	for _, store := range n.wals.Zonal.Current() {
		totals = append(totals, ZonalStoreTotals{Zone: store.Zone, Totals: store.Store.Totals()})
	}
	return totals
}

// sweepZonalStores is the leader job that runs a collector for each zonal store while it is configured. Writers delete
// their own objects, so the collectors find only those of recovered WALs and those that a failed request has left.
func sweepZonalStores(n *Node, sc *host.Scope) error {
	type sweeper struct {
		store *objectstore.Metered
		stop  func()
	}
	var running []sweeper
	for n.wals.Zonal != nil {
		stores := slices.DeleteFunc(n.wals.Zonal.Current(), func(s bucket.MeteredStore) bool { return s.Refused })
		var kept []sweeper
		for _, s := range running {
			if slices.ContainsFunc(stores, func(store bucket.MeteredStore) bool { return store.Store == s.store }) {
				kept = append(kept, s)
			} else {
				s.stop()
			}
		}
		running = kept
		for _, store := range stores {
			if !slices.ContainsFunc(running, func(s sweeper) bool { return s.store == store.Store }) {
				running = append(running, sweeper{store.Store, n.startZonalCollector(sc, store.Store)})
			}
		}
		if err := n.h.Sleep(sc, zonalSweepCheck); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) startZonalCollector(sc *host.Scope, store objectstore.Store) (stop func()) {
	sc, stop = sc.Child(0)
	patient := newPatientStore(n.h, &n.cfg, store)
	patient.serving.Store(true)
	n.h.Go(sc, "node.collect.zonal", func(sc *host.Scope) {
		_ = collector.RunZonalStore(sc, n.h, n.cfg.Collect, patient, n.controller) // it ends only with sc
	})
	return stop
}

// hasZonalStores reports whether recovery of a WAL depends on zonal stores.
func hasZonalStores(meta metadata.Service, w metadata.WAL) (has bool) {
	meta.Read(func(s *metadata.State) { has = len(s.ZonalList(w.ID).Stores) > 0 })
	return has
}

// refuseIntactZonalStores refuses to give up the WAL of a stopped server while all its zonal stores but one may be
// there. The start that failed to recover it may only have lacked the flag, or have met an outage.
func (n *Node) refuseIntactZonalStores(sc *host.Scope, w metadata.WAL) error {
	if n.cfg.Zonal == nil {
		return fmt.Errorf("%w: WAL %s has objects in zonal stores; add the server's --zonal-stores, so that this command "+
			"can check that they are lost", ErrZonalStores, w.ID)
	}
	if err := n.wals.openZonal(n); err != nil {
		return err
	}
	n.wals.SetData(bucket.Bucket{Host: n.h, Cluster: n.cluster}) // the markers' keys contain the cluster's id
	var list metadata.ZonalList
	n.controller.Read(func(s *metadata.State) { list = s.ZonalList(w.ID) })
	intact := 0
	var unknown []error
	for _, store := range n.wals.Zonal.Open(list.Stores) {
		switch isIntact, err := store.Probe(sc, n.h); {
		case err != nil:
			unknown = append(unknown, fmt.Errorf("%s: %w", store.Name, err))
		case isIntact:
			intact++
		}
	}
	needed := len(list.Stores) - 1
	if intact+len(unknown) < needed {
		return nil
	}
	if intact < needed {
		return fmt.Errorf("%w: WAL %s may be intact in stores that this command cannot read; check the network and the "+
			"credentials. Only if they are lost for good, give --zonal-stores a file that has \"stores: []\"\n%w",
			ErrZonalStores, w.ID, errors.Join(unknown...))
	}
	return fmt.Errorf("%w: %d of the %d zonal stores of WAL %s respond, which is enough; start the server with this "+
		"--zonal-stores. Only if it then reports a corrupt copy, run this command with a file that has \"stores: []\"",
		ErrWALNotLost, intact, len(list.Stores), w.ID)
}

// refuseUsedZonalStores keeps the restore of a copied bucket from fencing the WALs of the running original.
func refuseUsedZonalStores(sc *host.Scope, n *Node) error {
	if len(n.wals.Zonal.Current()) == 0 {
		return nil
	}
	n.h.Log().Info("checking that no cluster runs on the zonal stores")
	if name := n.wals.Zonal.Running(sc); name != "" {
		return errors.Join(ErrStillRunning, fmt.Errorf("it uses the zonal store %s. To restore a copy of its bucket "+
			"beside it, leave out --zonal-stores and add --abandon-zonal-stores", name))
	}
	return nil
}
