package kafka

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/kafka/failoverhint"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

const (
	// hintsAtOnce and hintPause limit a round to 5,000 connections a second, so that their Metadata requests and TLS
	// handshakes do not all arrive together.
	hintsAtOnce = 50
	hintPause   = 10 * time.Millisecond
	// hintDelay lets the other survivors apply the new leaders too, because a client may ask any of them.
	hintDelay = 50 * time.Millisecond
	// Survivors close idle connections in closeTurns turns, closeTurn apart, so that a client still has the connection on
	// which it asks for metadata.
	closeTurn  = 100 * time.Millisecond
	closeTurns = 4
)

// failoverWatch notices when another broker is lost, and offers each Kafka connection a hint (rule 118). Package
// failoverhint makes the decisions, and connHints carries them out.
type failoverWatch struct {
	h         host.Host
	member    *session.Member
	topics    *replica.Topics
	gateway   *frontend.Gateway
	bootstrap []int32 // see frontend.Listeners.BootstrapBrokers

	fenced  atomic.Pointer[failoverhint.Failover] // the latest failover
	offered atomic.Pointer[failoverhint.Failover] // the latest whose round has begun
	check   atomic.Pointer[bootstrapCheck]        // of the latest failover; nil without bootstrap brokers
}

// run is the task "broker.failovers".
func (w *failoverWatch) run(sc *host.Scope) error {
	var tracker failoverhint.Tracker
	for {
		var index uint64
		var begins bool
		var retryAt host.Time
		w.member.Meta.Read(func(s *metadata.State) {
			index, _ = s.Index()
			failover := tracker.Observe(w.h.Now(), s.Brokers())
			if failover != w.fenced.Load() && len(w.bootstrap) > 0 {
				w.checkBootstrap(sc, failover)
			}
			w.fenced.Store(failover)
			if tracker.Pending() {
				begins, retryAt = tracker.BeginRound(w.h.Now(), hasNewLeaders(s, failover))
			}
		})
		// A broker that is itself fenced is about to close all its connections.
		if failover := w.fenced.Load(); begins && !failover.Includes(w.member.NodeID) {
			w.h.Go(sc, "broker.hints", func(sc *host.Scope) { w.round(sc, failover, index) })
		}
		_, err := w.member.Meta.Wait(sc, index, retryAt)
		if sc.Err() != nil || err != nil && !errors.Is(err, host.ErrTimeout) {
			return nil // the metadata service or the broker has ended, which is handled elsewhere
		}
	}
}

// hasNewLeaders reports whether the WALs of the lost brokers are sealed, and no partition waits for a leader.
func hasNewLeaders(s *metadata.State, failover *failoverhint.Failover) bool {
	unsealed := slices.ContainsFunc(s.WALs(), func(w metadata.WAL) bool {
		return failover.Includes(w.Broker) && w.State == metadatapb.WalState_WAL_STATE_RECOVERING && w.OpenRanges > 0
	})
	return !unsealed && !slices.ContainsFunc(metadata.UnownedStreams(s), func(stream uint64) bool {
		p, _ := s.PartitionOf(stream)
		return !p.Holed && !p.Deleting
	})
}

// round offers a hint to every connection, once requests see the metadata at index.
func (w *failoverWatch) round(sc *host.Scope, failover *failoverhint.Failover, index uint64) {
	if w.topics.AwaitApplied(sc, index) != nil || w.h.Sleep(sc, hintDelay) != nil {
		return
	}
	w.awaitBootstrapCheck(sc)
	w.offered.Store(failover)
	conns := w.gateway.HintTakers()
	w.h.Log().Info("telling Kafka clients of a failover", "broker", failover.Lost[len(failover.Lost)-1].Broker,
		"connections", len(conns), "bootstrap_brokers_live", w.bootstrapLive())
	w.eachPaced(sc, conns, frontend.HintTaker.OfferHint)

	// The first survivor closes no idle connection. A client needs one on which to ask for metadata, and librdkafka would
	// report ALL_BROKERS_DOWN, on which many applications exit.
	rank := slices.IndexFunc(w.member.Brokers(), func(e session.Endpoint) bool { return e.ID == w.member.NodeID })
	if rank <= 0 {
		return
	}
	turn := closeTurn * time.Duration(1+(rank-1)%closeTurns)
	// The second pass finds the producers whose buffers filled up just before the first.
	for _, pause := range []time.Duration{turn, failoverhint.IdleAfter} {
		if w.h.Sleep(sc, pause) != nil {
			return
		}
		w.eachPaced(sc, conns, frontend.HintTaker.HintIfIdle)
	}
}

func (w *failoverWatch) eachPaced(sc *host.Scope, conns []frontend.HintTaker, visit func(frontend.HintTaker)) {
	for i, c := range conns {
		if i > 0 && i%hintsAtOnce == 0 && w.h.Sleep(sc, hintPause) != nil {
			return
		}
		visit(c)
	}
}

func (w *failoverWatch) isLive(broker int32) (live bool) {
	w.member.Meta.Read(func(s *metadata.State) {
		b, _ := s.Broker(broker)
		live = b.Live
	})
	return live
}
