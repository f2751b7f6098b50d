package storage

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/peer"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/rpc"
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
	testDataStore = 2 // the response repeats it, because an older release tests its WAL store instead
)

// stall is one way in which a broker can be stuck: its WAL does not finish a write, or the object store does not
// respond. One task of the stallWatch sets alone, and the heartbeats read it through exceeded.
type stall struct {
	length  func() time.Duration // how long the stall has lasted; 0 if there is none
	limit   time.Duration        // how long it may last while another broker can commit
	request []byte               // what is sent to ask another broker
	inRack  bool                 // only a broker of this one's rack counts
	alone   atomic.Bool          // the stall continues, and another broker can commit
}

func (s *stall) exceeded() bool { return s.alone.Load() && s.length() > s.limit }

// stallWatch decides whether a stall is this broker's own fault or an outage that all brokers share. In the first case
// the broker should give up its lease, so that its partitions fail over. In the second, giving up would fence every
// broker in turn and help no client (rule 54).
//
// There is one task for each kind of stall. Once a stall has lasted half its limit, that task asks another broker every
// second whether it can commit. Storage.Healthy turns false only when the stall exceeds its limit and one other broker
// has said yes throughout a quarter of the limit. The RPC handler serveCanCommit responds to the same question from
// other brokers. The tasks share only atomic flags.
type stallWatch struct {
	own        *Storage
	wal, store stall
	probing    [testDataStore + 1]atomic.Bool // by request: a test for another broker is in progress
}

func (w *stallWatch) init(own *Storage) {
	w.own = own
	w.wal = stall{length: w.walStalledFor, limit: syncStallMax}
	if own.cfg.ObjectWAL {
		w.wal.limit, w.wal.request = putStallMax, []byte{testWALStore}
	}
	// Without the store a broker can open no partition and read no backlog, but its volume still takes writes. So it
	// gives way only to a broker that can attach that volume.
	w.store = stall{
		length: own.cfg.StoreOutage, limit: putStallMax, request: []byte{testDataStore}, inRack: !own.cfg.ObjectWAL,
	}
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
}

// run keeps s.alone up to date. The other broker must succeed for a quarter of the limit without a break. One success
// is not enough: when a shared outage ends, some broker recovers first, and the rest would give up their leases.
func (w *stallWatch) run(sc *host.Scope, s *stall) error {
	var since host.Time // from when the witness has been able to commit
	witness := 0        // selects the broker to ask; the next one is tried after each failure
	for w.own.h.Sleep(sc, stallCheckEvery) == nil {
		switch {
		case s.length() < s.limit/2:
			since = 0
		case !w.canCommit(sc, s, witness):
			since = 0
			witness++
		case since == 0:
			since = w.own.h.Now()
		}
		s.alone.Store(since != 0 && w.own.h.Now().Sub(since) >= s.limit/4)
	}
	return nil
}

// canCommit asks one of the other brokers that can take partitions whether it can commit. nth selects that broker,
// modulo their number.
func (w *stallWatch) canCommit(sc *host.Scope, s *stall, nth int) bool {
	var addresses []string
	member := w.own.member
	w.own.meta.Read(func(state *metadata.State) {
		self, _ := state.Broker(member.NodeID)
		for _, seat := range state.Seats() {
			if b, _ := state.Broker(seat.Broker); b.ID != member.NodeID && (!s.inRack || seat.Rack == self.Rack) {
				addresses = append(addresses, b.Address)
			}
		}
	})
	if len(addresses) == 0 {
		return false
	}
	address := addresses[nth%len(addresses)]
	response, err := member.Pool().Call(sc, address, peer.MethodCanCommit, slices.Clone(s.request), canCommitWait)
	if s == &w.store {
		return err == nil && slices.Equal(response, s.request)
	}
	status, refused := errors.AsType[*rpc.Status](err)
	return err == nil || refused && status.Code == rpc.CodeNoMethod // an older release cannot tell, and may take over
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
	key := fmt.Sprintf("probe/broker-%d", w.own.member.NodeID) // fixed, so that failed deletions leave one object
	for store.Put(sc, key, objectstore.BytesBody([]byte{0})) != nil {
		if err := w.own.h.Sleep(sc, stallCheckEvery); err != nil {
			return err
		}
	}
	return store.Delete(sc, key)
}

// deniedPuts makes an object WAL retry a denied PUT for as long as any other. An outage of the identity service denies
// every broker, and the WAL's failure would end them all.
type deniedPuts struct{ objectstore.Store }

// PutIfAbsent implements objectstore.Store.
func (s deniedPuts) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	err := s.Store.PutIfAbsent(sc, key, body)
	if errors.Is(err, objectstore.ErrDenied) {
		return errors.New(err.Error()) // deliberately not wrapped, so that it no longer matches ErrDenied
	}
	return err
}
