package storage

import (
	"time"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/metadata"
)

const (
	// syncStallMax is how long the WAL may work on one write before the broker stops asking for its lease: others can
	// serve its partitions, it cannot (rule 3).
	syncStallMax = 10 * time.Second
	// putStallMax is the same for an object WAL. Both apply only while another broker can commit (rule 54).
	putStallMax = time.Minute
	// scanStallMax is how long the scan of its WAL may take a broker that starts, and a second more for each scanRate
	// bytes of the ring. Bytes that cannot be read are waited for within it.
	scanStallMax = time.Minute
	scanRate     = 100 << 20
	// fenceEvery is how often a broker of a cluster reads its fence word although it has nothing to acknowledge.
	fenceEvery = 500 * time.Millisecond
)

// Healthy reports whether the broker is fit to hold its lease.
func (own *Storage) Healthy() bool {
	stalled := own.stall.wal.exceeded() || own.stall.store.exceeded()
	scanned := host.Time(own.scanned.Load())
	if stalled || own.vital.Load() == nil && scanned != 0 && own.h.Now() > scanned {
		probe.Hit(probe.BrokerSyncStalled)
		return false
	}
	return true
}

// syncAge is how long the WAL has worked on what it is writing, in ns; 0 if idle.
func (own *Storage) syncAge() int64 {
	w := own.vital.Load()
	if w == nil {
		return 0
	}
	if began := w.log.SyncBegan(); began > 0 {
		return int64(own.h.Now() - began)
	}
	return 0
}

// Load is what a heartbeat tells of the broker.
func (own *Storage) Load() session.Load {
	l := session.Load{
		BytesIn: uint64(own.counters.ProduceBytes.Load()), BytesOut: uint64(own.counters.FetchBytes.Load()),
		Partitions: int(own.counters.Partitions.Load()), SyncAge: own.syncAge(),
	}
	for i := range own.counters.Requests {
		l.Requests += uint64(own.counters.Requests[i].Load())
	}
	if w := own.vital.Load(); w != nil {
		l.WAL, l.Durable = metadata.UUID(w.log.Identity().WAL), uint64(w.log.Durable())
		if w.engine != nil {
			l.UploadStall = w.engine.Stats().UploadStall
		}
	}
	return l
}

// watchFence ends a broker that has lost its WAL and has nothing to acknowledge: its clients must look for the new
// owner.
func (own *Storage) watchFence(sc *host.Scope) error {
	for own.h.Sleep(sc, fenceEvery) == nil {
		if w := own.vital.Load(); w != nil && w.log.CheckFence(sc) != nil {
			return nil // the WAL dies of it
		}
	}
	return nil
}
