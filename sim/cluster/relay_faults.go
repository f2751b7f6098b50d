package cluster

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/sim/workload"
)

// drawRelayFaults adds faults that hit only relay objects.
func drawRelayFaults(rng *rand.Rand, s *workload.Settings) {
	x := s.Cluster.Routing
	if x == nil {
		return
	}
	for range rng.IntN(8) {
		x.Faults = append(x.Faults, workload.RelayFault{
			Kind: pick(rng, workload.RelayFaultKinds()...), At: time.Duration(rng.Int64N(int64(2 * s.Duration))),
			For: workload.Between(rng, time.Second, s.Duration), Percent: pick(rng, 5, 30, 100),
		})
	}
}

// relayStore is a broker's store, with the faults of relay objects.
type relayStore struct {
	objectstore.Store
	x *routing
	h host.Host
}

// hits decides whether a fault hits a request, and counts it.
func (s relayStore) hits(kind workload.RelayFaultKind, key string) bool {
	x, r := s.x, s.x.r
	if !strings.HasPrefix(key, workload.RelayPrefix) {
		return false
	}
	now := r.w.Now()
	scheduled := r.isStormy() && slices.ContainsFunc(x.Faults, func(f workload.RelayFault) bool {
		age := now.Sub(r.crowd.Began()) - f.At
		return f.Kind == kind && age >= 0 && age < f.For && x.rng.IntN(100) < f.Percent
	})
	if !scheduled {
		return false
	}
	r.work.Add(kind.Work(), 1)
	return true
}

func (s relayStore) delayOrFail(sc *host.Scope, key string) error {
	if s.hits(workload.RelayFailed, key) {
		return sim.ErrUnavailable
	}
	if s.hits(workload.RelayDelayed, key) {
		delay := workload.Between(s.x.rng, 100*time.Millisecond, 3*time.Second)
		return s.h.Sleep(sc, min(delay, sim.StormLeft(s.x.r.w)))
	}
	return nil
}

// PutIfAbsent implements objectstore.Store.
func (s relayStore) PutIfAbsent(sc *host.Scope, key string, body objectstore.Body) error {
	if err := s.delayOrFail(sc, key); err != nil {
		return err
	}
	return s.Store.PutIfAbsent(sc, key, body)
}

// GetRange implements objectstore.Store.
func (s relayStore) GetRange(sc *host.Scope, key string, offset int64, dst []byte) error {
	if err := s.delayOrFail(sc, key); err != nil {
		return err
	}
	if s.hits(workload.RelayDeleted, key) {
		s.x.r.w.DeleteObject(key)
	}
	if s.hits(workload.RelayCorrupt, key) {
		s.x.r.w.FlipObject(key, int(offset)+s.x.rng.IntN(len(dst)), 1<<s.x.rng.IntN(8))
	}
	return s.Store.GetRange(sc, key, offset, dst)
}
