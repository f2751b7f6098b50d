package broker

import (
	"errors"
	"time"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
)

const (
	// syncStallMax is how long the WAL may work on one write before the broker stops asking for its lease: others can
	// serve its partitions, it cannot (rule 3).
	syncStallMax = 10 * time.Second
	// putStallMax is the same of a WAL of objects. A store that is out is out for all brokers, and who has left because of
	// it cannot start again before it is back; so this is for the one that alone does not reach it.
	putStallMax = time.Minute
	// scanStallMax is how long the scan of its WAL may take a broker that starts, and a second more for each scanRate
	// bytes of the ring. Bytes that cannot be read are waited for within it.
	scanStallMax = time.Minute
	scanRate     = 100 << 20
	// longStart is shorter than what makes a start of a broker count as its first again (see package controller).
	longStart = 10 * time.Second
	// yieldMax bounds the wait for others to take over.
	yieldMax = time.Minute
	// fenceEvery is how often a broker of a cluster reads its fence word although it has nothing to acknowledge.
	fenceEvery = 500 * time.Millisecond
)

// ErrFenced is why a broker ends whose epoch is not live any more.
var ErrFenced = errors.New(
	"broker: this broker epoch was fenced and its partitions were reassigned; restart the broker to rejoin")

// startSession begins to keep the broker's lease.
func (b *Broker) startSession() {
	if b.cfg.Cluster == nil {
		return
	}
	b.session = b.cfg.Cluster.StartSession(b.root, b.epoch, SessionHooks{
		Alive: b.alive, Load: b.load,
		Fenced: func() {
			probe.Hit(probe.BrokerEpochFenced)
			b.fail(ErrFenced)
			if b.appliedIndex() == 0 {
				b.cancel() // the start may wait for what never comes
			}
		},
	})
	if !b.cfg.ObjectWAL { // whose fence costs a request each time: its broker hears of it with a heartbeat
		b.work.Go("broker.fence", b.watchFence)
	}
}

// yield waits until others take over from a broker whose start has failed after long. Who is started again within its
// lease has its WAL back, and one that comes seldom is not kept out for that: it would fail again and again, and nobody
// else serve what it has.
func (b *Broker) yield(err error) {
	probe.Hit(probe.BrokerYields)
	b.h.Log().Warn("startup failed; the broker will exit after failover", "error", err)
	b.unfit.Store(true)
	_, _ = b.failed.Wait(b.root, b.h.Now().Add(yieldMax)) // fenced, or the process ends anyway
}

// alive reports whether the broker is fit to hold its lease.
func (b *Broker) alive() bool {
	if b.failed.Done() || b.unfit.Load() {
		return false
	}
	limit := syncStallMax
	if b.cfg.ObjectWAL {
		limit = putStallMax
	}
	scanned := host.Time(b.scanned.Load())
	if b.syncAge() > int64(limit) || b.vital.Load() == nil && scanned != 0 && b.h.Now() > scanned {
		probe.Hit(probe.BrokerSyncStalled)
		return false
	}
	return true
}

// syncAge is how long the WAL has worked on what it is writing, in ns; 0 if idle.
func (b *Broker) syncAge() int64 {
	own := b.vital.Load()
	if own == nil {
		return 0
	}
	if began := own.log.SyncBegan(); began > 0 {
		return int64(b.h.Now() - began)
	}
	return 0
}

// load is what a heartbeat tells of the broker.
func (b *Broker) load() Load {
	l := Load{
		BytesIn: uint64(b.counters.ProduceBytes.Load()), BytesOut: uint64(b.counters.FetchBytes.Load()),
		Partitions: int(b.counters.Partitions.Load()), SyncAge: b.syncAge(),
	}
	for i := range b.counters.Requests {
		l.Requests += uint64(b.counters.Requests[i].Load())
	}
	if own := b.vital.Load(); own != nil {
		l.WAL, l.Durable = metadata.UUID(own.log.Identity().WAL), uint64(own.log.Durable())
		if own.engine != nil {
			l.UploadStall = own.engine.Stats().UploadStall
		}
	}
	return l
}

// awaitLease is what the WAL asks before it acknowledges; nil alone.
func (b *Broker) awaitLease() func(*host.Scope) (bool, error) {
	if b.session == nil {
		return nil
	}
	return func(sc *host.Scope) (bool, error) {
		if b.session.Held() {
			return false, nil
		}
		return true, b.session.WaitHeld(sc)
	}
}

// holdsLease reports whether the broker's lease is held now; alone it needs none.
func (b *Broker) holdsLease() bool {
	if b.session == nil || b.session.Held() {
		return true
	}
	probe.Hit(probe.BrokerLeaseLapsed)
	return false
}

// watchFence ends a broker that has lost its WAL and has nothing to acknowledge: its clients must look for the new
// owner.
func (b *Broker) watchFence(sc *host.Scope) error {
	for b.h.Sleep(sc, fenceEvery) == nil {
		if own := b.vital.Load(); own != nil && own.log.CheckFence(sc) != nil {
			return nil // the WAL dies of it
		}
	}
	return nil
}
