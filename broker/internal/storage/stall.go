package storage

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/controller/custody"
	"github.com/weirmq/weir/controller/custody/storesurvey"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/objectstore"
)

// A broker whose WAL has stalled, or that has lost the object store, gives up its lease only if another broker can
// commit (rule 54). It asks, because an idle broker commits nothing that metadata would show.

const (
	stallCheckEvery = time.Second
	canCommitWait   = 3 * time.Second
	// commitSlow is how long a WAL write may be in progress before the broker answers that it cannot commit.
	commitSlow = 2 * time.Second
)

// The one-byte requests of peer.MethodCanCommit that make the other broker test a store. An empty one tests none.
const (
	testWALStore  = 1
	testDataStore = 2 // the response repeats it, which 0.7.0 requires
)

// stall is one way in which a broker can be stuck: its WAL does not finish a write, or the object store does not
// respond. One task of the stallWatch sets alone, and the heartbeats read it through exceeded.
type stall struct {
	trouble custody.Trouble
	length  func() time.Duration // how long the stall has lasted; 0 if there is none
	alone   atomic.Bool          // the verdict is custody.GiveWay
}

func (s *stall) exceeded() bool { return s.alone.Load() && s.length() > s.trouble.Limits().Tolerate }

// stallWatch connects each kind of stall to a custody.Watch, which decides whether the broker gives way (rule 54).
//
// There is one task for each kind. It measures the stall, puts the Watch's questions to other brokers, and publishes
// the verdict for Storage.Healthy. The RPC handler serveCanCommit responds to the same questions from other brokers.
// The tasks share only atomic flags.
type stallWatch struct {
	own        *Storage
	wal, store stall
	probing    [testDataStore + 1]atomic.Bool // by request: a test for another broker is in progress
}

func (w *stallWatch) init(own *Storage) {
	w.own = own
	w.wal = stall{trouble: custody.VolumeStalled, length: w.walStalledFor}
	if own.cfg.ObjectWAL {
		w.wal.trouble = custody.PutStalled
	}
	w.store = stall{trouble: custody.StoreLost, length: own.cfg.StoreOutage}
}

// walStalledFor includes an outage of a separate WAL store: an idle broker writes nothing there, but may be recovering
// another broker's WAL from it.
func (w *stallWatch) walStalledFor() time.Duration {
	length := time.Duration(w.own.syncAge())
	if store := w.own.cfg.WALStores.Own; w.own.cfg.ObjectWAL && store != nil && store.Outage != nil {
		length = max(length, store.Outage())
	}
	return length
}

func (w *stallWatch) start() {
	w.own.sup.Go("broker.stall", func(sc *host.Scope) error { return w.run(sc, &w.wal) })
	if w.store.length != nil {
		w.own.sup.Go("broker.stall.store", func(sc *host.Scope) error { return w.run(sc, &w.store) })
	}
	if store := w.own.cfg.WALStores.Own; w.own.cfg.ObjectWAL && store != nil && store.Outage != nil {
		w.own.sup.Go("broker.stall.touch", func(sc *host.Scope) error { return w.touchDataStore(sc, store.Outage) })
	}
}

// touchDataStore sends requests to the data store while the separate WAL store does not respond. A broker that commits
// nothing has nothing to upload. It would never learn that it has lost both stores, and so never give way to a broker
// that writes to no WAL store.
func (w *stallWatch) touchDataStore(sc *host.Scope, walStoreOutage func() time.Duration) error {
	for w.own.h.Sleep(sc, stallCheckEvery) == nil {
		if walStoreOutage() > 0 {
			_, _ = w.own.traffic.data.Head(sc, w.probeKey()) // the store's watch notes the outcome
		}
	}
	return nil
}

// probeKey is fixed, so that failed deletions leave one object.
func (w *stallWatch) probeKey() string { return fmt.Sprintf("probe/broker-%d", w.own.member.NodeID) }

// run keeps s.alone up to date.
func (w *stallWatch) run(sc *host.Scope, s *stall) error {
	watch := custody.Watch{Trouble: s.trouble}
	var survey storesurvey.Survey
	for w.own.h.Sleep(sc, stallCheckEvery) == nil {
		var view *custody.View
		length := s.length()
		if watch.Due(length) {
			w.own.meta.Read(func(state *metadata.State) { view = custody.ViewOf(state) })
		}
		// A witness tests only the stores that it writes to, so having the store of a stalled WAL is not enough: both
		// brokers may have lost it.
		if s.trouble == custody.StoreLost {
			survey.Complete(sc, w.own.h, w.own.member.Pool(), view, w.site())
		}
		if q := watch.Ask(view, w.site(), length, true); len(q.Witnesses) > 0 {
			answer := w.canCommit(sc, q.Witnesses[0].Address, q.Test) // a stall has one witness at a time
			watch.Hear(w.own.h.Now(), answer, s.length())
		}
		s.alone.Store(watch.Verdict == custody.GiveWay)
	}
	return nil
}

func (w *stallWatch) site() custody.Site {
	cfg, member := w.own.cfg, w.own.member
	return custody.OwnSite(member.NodeID, member.Rack(), cfg.ObjectWAL, cfg.LocalWAL, cfg.WALStores.OwnID())
}

// canCommit asks the broker at address to perform a test.
func (w *stallWatch) canCommit(sc *host.Scope, address string, test custody.Test) custody.Answer {
	var request []byte
	switch test {
	case custody.TestWALStore:
		request = []byte{testWALStore}
	case custody.TestDataStore:
		request = []byte{testDataStore}
	default:
	}
	_, err := w.own.member.Pool().Call(sc, address, peer.MethodCanCommit, request, canCommitWait)
	if err != nil {
		return custody.No
	}
	return custody.Yes
}

// serveCanCommit implements peer.MethodCanCommit.
func (w *stallWatch) serveCanCommit(sc *host.Scope, _ *rpc.Peer, request []byte) ([]byte, error) {
	if err := w.own.CheckReady(); err != nil {
		return nil, err
	}
	if w.own.syncAge() > int64(commitSlow) {
		return nil, peer.Refuse(peer.CodeNotReady, "the WAL of broker %d is stalled", w.own.member.NodeID)
	}
	if len(request) == 0 {
		return nil, nil
	}
	var response []byte
	store, probing := w.own.traffic.wal, &w.probing[testWALStore]
	if request[0] == testDataStore {
		store, probing, response = w.own.traffic.data, &w.probing[testDataStore], []byte{testDataStore}
	}
	if !probing.CompareAndSwap(false, true) {
		return nil, peer.Refuse(peer.CodeNotReady, "broker %d is waiting for the object store", w.own.member.NodeID)
	}
	var written host.Future[struct{}]
	written.Init(w.own.h)
	w.own.h.Go(w.own.sup.Root, "broker.cancommit.put", func(sc *host.Scope) {
		err := w.probeStore(sc, store)
		probing.Store(false)
		written.Complete(struct{}{}, err)
	})
	_, err := written.Wait(sc, 0)
	return response, err
}

// probeStore writes and deletes a test object. It outlives the request and retries until it succeeds, because the
// health report shows failing writes until one succeeds, and an idle broker makes no other write.
func (w *stallWatch) probeStore(sc *host.Scope, store objectstore.Store) error {
	key := w.probeKey()
	for store.Put(sc, key, objectstore.BytesBody([]byte{0})) != nil {
		if err := w.own.h.Sleep(sc, stallCheckEvery); err != nil {
			return err
		}
	}
	return store.Delete(sc, key)
}
