package stream_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
	"github.com/weirmq/weir/wal/stream"
)

// TestAnOpeningStateThatIsFoundSpoiltLateIsMadeAnew: a scan that went by the index has not looked at it, and no
// checkpoint was committed yet. What came after an empty stream's state says the same.
func TestAnOpeningStateThatIsFoundSpoiltLateIsMadeAnew(t *testing.T) {
	r := newRig(t, sim.Config{Seed: 21}, 1)
	r.cfg.UploadAge = 1 << 50
	r.do(func(h host.Host, sc *host.Scope) error {
		if err := r.boot(h, sc); err != nil {
			return err
		}
		return r.append(sc, r.streams[0], 6000, true)
	})
	r.m.KillWith(sim.KeepUnsynced)
	r.do(func(h host.Host, sc *host.Scope) error {
		r.h, r.cat.h = h, h
		vol, err := h.Disk().Volume(sc, "wal")
		if err != nil {
			return err
		}
		reading, err := wal.NewReading(h)
		if err != nil {
			return err
		}
		r.log, r.rec, err = wal.OpenReadOnly(sc, h, vol, "wal-1", wal.ReadConfig{Reading: reading}, wal.Expect{})
		if err != nil {
			return err
		}
		for _, e := range r.rec.Entries {
			if e.Kind == wal.KindState {
				margin := r.log.Stats().Capacity / 64
				r.m.Volume("wal").Flip("wal-1", margin+int64(e.Position()), 0x10)
			}
		}
		r.e = stream.NewEngine(h, r.cfg, r.log, r.w.Store(h), r.cat)
		if _, err := r.e.Recover(r.rec, r.cat.rangeInfos()); err != nil {
			return err
		}
		r.e.Start(sc)
		return r.e.Flush(sc)
	})
	require.EqualValues(t, 2, r.cat.streams[1].last().committed)
}
