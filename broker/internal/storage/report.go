package storage

import (
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

const (
	reportIdle   = time.Second      // a WAL without a commit for this long is idle
	reportPeriod = 10 * time.Second // the average time between reports; each rewrites the cluster marker
	reportBurst  = 4
	reportDelay  = 10 * time.Millisecond // the durable position moves only after wal.Config.Committed has returned
)

// reporter records the WAL's durable position in the metadata when writes resume, without delaying them. The report
// also updates the cluster marker in the object store, so a snapshot of the volume from its idle time is recognised as
// stale long before the next upload (rule 57).
//
// Otherwise a server that was started from such a snapshot would pass for current, and would reuse the offsets of the
// records written since. The WAL's commit task calls committed, which only queues a token. The task "broker.report"
// proposes the report, at an average of one per reportPeriod after a burst of reportBurst.
type reporter struct {
	own     *Storage
	resumed host.Queue[struct{}]
	last    host.Time // of the latest commit; the WAL's commit task only
}

// startReporter returns the wal.Config.Committed of the broker's volume WAL.
func startReporter(own *Storage) func(host.Time, int) {
	r := &reporter{own: own}
	r.resumed.Init(own.h, 1)
	own.sup.Go("broker.report", r.run)
	return r.committed
}

func (r *reporter) committed(began host.Time, bytes int) {
	r.own.observer.walCommitted(began, bytes)
	if r.last == 0 || began.Sub(r.last) >= reportIdle {
		r.resumed.TryPush(struct{}{})
	}
	r.last = r.own.observer.commit.Ended
}

func (r *reporter) run(sc *host.Scope) error {
	h := r.own.h
	// paid is when the reports so far would have ended at one per reportPeriod. It may run ahead by a burst.
	for paid := h.Now(); sc.Err() == nil; {
		if _, err := r.resumed.Pop(sc); err != nil {
			break
		}
		pause := max(reportDelay, paid.Sub(h.Now())-reportBurst*reportPeriod)
		if h.Sleep(sc, pause) == nil {
			paid = max(paid, h.Now()).Add(reportPeriod)
			r.report(sc)
		}
	}
	return nil
}

// report makes one attempt. If it fails, the next upload records the position.
func (r *reporter) report(sc *host.Scope) {
	own := r.own
	cmd := &metadatapb.ReportWal{
		Broker: own.member.NodeID, Epoch: own.member.Epoch, Wal: own.WALID[:], Generation: own.walGen,
		Durable: uint64(own.Log.Durable()),
	}
	_, _ = own.meta.Propose(sc, metadata.NewCommand(cmd))
}
