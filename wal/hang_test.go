package wal_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

// TestAVolumeThatHangsKeepsNoOtherFromBeingRead has each read of one volume take an hour: those of its scan, or
// those of many tasks behind that. The log on another volume is scanned, and read, with the same memory.
func TestAVolumeThatHangsKeepsNoOtherFromBeingRead(t *testing.T) {
	const n = 3
	for _, scanned := range []bool{false, true} {
		hangs, stuck := false, 0
		var b *bench
		b = newBench(t, sim.Config{Hooks: sim.Hooks{OnCall: func(c sim.Call) {
			if hangs && c.Op == sim.OpRead && c.Target == "b1/v:"+ringFile && c.Off > 0 && c.Off < ringBytes {
				stuck++
				b.w.Inject(fault.Step{At: b.w.Now(), Target: "b1:v", Kind: fault.DiskStall, For: time.Hour})
			}
		}}})
		b.do(func(h host.Host, sc *host.Scope) error {
			l, _, err := open(h, sc, nil)
			if err == nil {
				_, err = fill(h, sc, l, 0, n, 9000)
			}
			return err
		})
		b.kill()
		b.m.Attach("healthy", b.m.Volume("v").Clone("healthy"))
		b.do(func(h host.Host, sc *host.Scope) error {
			reading, err := wal.NewReading(h)
			if err != nil {
				return err
			}
			hangs = !scanned
			h.Go(nil, "test.hangs", func(sc *host.Scope) {
				l, rec, err := openShared(h, sc, reading, "v")
				if err != nil {
					b.w.Fail(err)
					return
				}
				hangs = true
				for i := range 8 {
					h.Go(sc, "test.reads", func(sc *host.Scope) {
						_ = l.ReadAt(sc, rec.Entries[i%n].Extent, make([]byte, 10))
					})
				}
				_ = h.Sleep(sc, time.Hour)
			})
			if err := h.Sleep(sc, time.Second); err != nil {
				return err
			}
			sc, cancel := sc.Child(h.Now().Add(time.Minute))
			defer cancel()
			l, rec, err := openShared(h, sc, reading, "healthy")
			if err != nil {
				return fmt.Errorf("scan the other one: %w", err)
			}
			return l.ReadAt(sc, rec.Entries[n-1].Extent, make([]byte, 10))
		})
		require.Positive(t, stuck)
		b.kill()
	}
}

func openShared(h host.Host, sc *host.Scope, with *wal.Reading, volume string) (*wal.Log, *wal.Recovery, error) {
	vol, err := h.Disk().Volume(sc, volume)
	if err != nil {
		return nil, nil, err
	}
	return wal.OpenReadOnly(sc, h, vol, ringFile, wal.ReadConfig{Reading: with}, wal.Expect{WAL: testIdentity.WAL})
}
