package storage

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/longtimer"
	"github.com/weirmq/weir/internal/probe"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// Recovered is what the start found in the WAL.
type Recovered struct {
	Entries int    // whole entries
	Bytes   uint64 // positions scanned
	Torn    int    // frames dropped: 0 or 1
	Damaged int    // damaged parts
	Clean   bool   // the last run stopped in order
}

// scannedBytes is how much a scan has found. Positions of a WAL of objects do not count bytes.
func scannedBytes(w metadata.WAL, rec *wal.Recovery) uint64 {
	if !w.OfObjects() {
		return uint64(rec.End - rec.Start)
	}
	n := uint64(0)
	for i := range rec.Entries {
		n += uint64(rec.Entries[i].Extent.Len)
	}
	return n
}

func (own *Storage) noteRecovery(w metadata.WAL, rec *wal.Recovery) {
	own.Recovered = Recovered{Entries: len(rec.Entries), Bytes: scannedBytes(w, rec), Torn: rec.Torn.Frames,
		Damaged: len(rec.Damage), Clean: rec.Clean}
	if rec.Torn.Frames > 0 {
		own.h.Log().Warn("discarded a torn WAL tail with no record of acknowledgement", "position", uint64(rec.Torn.At),
			"bytes", rec.Torn.Bytes, "reason", rec.Torn.Why)
	}
	for _, d := range rec.Damage {
		own.h.Log().Error("the WAL is corrupt", "from", uint64(d.From), "to", uint64(d.To), "reason", d.Why)
	}
}

// walDied is called by the WAL after its first error (rule 15). What was acknowledged is uploaded from
// memory and the ranges are closed there before the broker ends; at once if it is the fence that was lost.
func (own *Storage) walDied(err error) {
	own.h.Go(own.sup.Root, "broker.rescue", func(sc *host.Scope) {
		if own.sup.Starting() {
			probe.Hit(probe.BrokerDiedStarting)
			// It died while the broker was starting. This run has acknowledged nothing, and what earlier ones
			// did is for the next start to recover: here it may not be known yet, let alone closed.
			own.sup.Fail(err)
			return
		}
		fenced := errors.Is(err, wal.ErrFenced) && !errors.Is(err, host.ErrIO) // which says nothing of who holds it
		if fenced || errors.Is(err, wal.ErrLease) {
			// Somebody else holds the WAL, and with it what this run owed: what it would upload nobody would commit,
			// and every moment that it stays its clients do not look for the new owner (rule 6).
			probe.Hit(probe.BrokerFencedOut)
			if own.member.Failover() && !own.sup.Draining() {
				err = fmt.Errorf("%w: %w", session.ErrFenced, err)
			}
			own.sup.Fail(err)
			return
		}
		sc, cancel := sc.Child(longtimer.Rescue.Deadline(own.h, rescueMax))
		defer cancel()
		e := own.Engine.Rescue(sc)
		if e == nil || errors.Is(e, stream.ErrRefused) { // then all others are uploaded
			e = errors.Join(e, own.sealAll(sc)) // at the known-durable end, which is the committed one now
		}
		if e != nil {
			own.h.Log().Error("failed to upload acknowledged records from the failed WAL", "error", e)
		} else {
			probe.Hit(probe.BrokerRescued)
		}
		own.sup.Fail(err)
	})
}

// reportClean tells metadata that nothing lies beyond the WAL's end.
func (own *Storage) reportClean(sc *host.Scope) error {
	cmd := &metadatapb.ReportWal{Broker: own.member.NodeID, Epoch: own.member.Epoch, Wal: own.WALID[:],
		Generation: own.walGen,
		Trim:       uint64(own.Log.Trimmed()), Durable: uint64(own.Log.Durable()), Clean: true}
	_, err := own.member.Apply(sc, "report the clean shutdown", cmd)
	return err
}
