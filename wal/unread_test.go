package wal_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

// badVolume is a volume of whose file some bytes cannot be read until a time.
type badVolume struct {
	host.Volume
	h        host.Host
	from, to int64
	until    host.Time // 0 = for ever
}

func (v *badVolume) Open(name string, flag host.Flag) (host.File, error) {
	f, err := v.Volume.Open(name, flag)
	return &badFile{f, v}, err
}

type badFile struct {
	host.File
	v *badVolume
}

func (f *badFile) ReadAt(p []byte, off int64) (int, error) {
	if off < f.v.to && off+int64(len(p)) > f.v.from && (f.v.until == 0 || f.v.h.Now() < f.v.until) {
		return 0, fmt.Errorf("read at %d: %w", off, host.ErrIO)
	}
	return f.File.ReadAt(p, off)
}

// openBad opens the ring with bytes that cannot be read.
func openBad(h host.Host, sc *host.Scope, from, to int64, until time.Duration) (*wal.Log, *wal.Recovery, error) {
	vol, err := h.Disk().Volume(sc, "v")
	if err != nil {
		return nil, nil, err
	}
	cfg, err := ringConfig(h)
	if err != nil {
		return nil, nil, err
	}
	bad := &badVolume{Volume: vol, h: h, from: from, to: to}
	if until > 0 {
		bad.until = h.Now().Add(until)
	}
	return wal.Open(nil, h, bad, ringFile, cfg, wal.Expect{WAL: testIdentity.WAL})
}

// TestABlockThatCannotBeReadIsDamageAndNoMore: wherever it lies the log opens; what lies in it is named, all else is
// there, and the log takes appends as it did, for more than a lap.
func TestABlockThatCannotBeReadIsDamageAndNoMore(t *testing.T) {
	const n, size = 8, 9000
	for block := 1; ; block++ {
		b, _, after, rs := written(t, n, size, 0)
		if (block+1)*wal.BlockSize >= len(after) {
			break
		}
		at := int64(block * wal.BlockSize)
		_, end := lastFrame(rs)
		b.do(func(h host.Host, sc *host.Scope) error {
			began := h.Now()
			l, rec, err := openBad(h, sc, at, at+wal.BlockSize, 0)
			require.NoError(t, err, "block %d", block)
			hit := -1
			for i, r := range rs {
				frame := int64(fileOffset(r.at.Frame))
				if at >= frame && at < frame+3*wal.BlockSize {
					hit = i
				}
			}
			want := upTo(n)
			switch {
			case hit >= 0:
				want = append(want[:hit:hit], want[hit+1:]...)
				require.Len(t, rec.Damage, 1, "block %d", block)
				require.Equal(t, rs[hit].at.Frame, rec.Damage[0].From)
				require.GreaterOrEqual(t, h.Now().Sub(began), 30*time.Second, "it waited before it believed that")
				require.NotEmpty(t, rec.Warnings)
			case at == int64(end):
				require.Len(t, rec.Damage, 1, "nobody knows whether another frame was there")
			default:
				require.Empty(t, rec.Damage, "block %d", block)
			}
			require.Equal(t, want, bases(rec.Entries), "block %d", block)
			if at != int64(fileOffset(rs[n-1].at.Frame)) { // without its header the last frame's body is nobody's
				require.Zero(t, rec.Torn.Frames, "block %d", block)
			}
			for i := range 3 * ringBytes / 12_000 {
				if _, err := fill(h, sc, l, n+i, 1, size); err != nil {
					return fmt.Errorf("block %d, append %d: %w", block, i, err)
				}
				l.Trim(l.Durable())
			}
			return nil
		})
		b.kill()
	}
}

// TestABlockThatCanBeReadAgainHidesNoLaterFrame: headers at the end of the log cannot be read for one start, which goes
// on behind them and overwrites what was theirs. Whatever the sizes of the frames, what it wrote is there afterwards.
func TestABlockThatCanBeReadAgainHidesNoLaterFrame(t *testing.T) {
	const n = 5
	for _, c := range []struct{ size, hidden, more, moreSize int }{
		{700, 1, 1, 700}, {700, 1, 3, 9000}, {700, 3, 2, 700}, // whole frames come back
		{9000, 1, 1, 700}, {9000, 1, 3, 700}, {9000, 1, 3, 9000}, {9000, 1, 2, 20_000}, // one does without its body
	} {
		b, _, _, rs := written(t, n, c.size, 0)
		from := int64(fileOffset(rs[n-c.hidden].at.Frame))
		b.do(func(h host.Host, sc *host.Scope) error {
			l, _, err := openBad(h, sc, from, from+int64(c.hidden)*wal.BlockSize, 0)
			if err != nil {
				return err
			}
			_, err = fill(h, sc, l, n, c.more, c.moreSize)
			return err
		})
		b.kill()
		want, damages := upTo(n+c.more), 0
		if c.size > wal.BlockSize {
			want, damages = slices.Delete(want, n-1, n), 1
		}
		for range 2 {
			rec := b.recovered(nil)
			require.Equal(t, want, bases(rec.Entries), "%+v", c)
			require.Zero(t, rec.Torn.Frames, "%+v", c)
			require.Len(t, rec.Damage, damages, "%+v", c)
			for _, d := range rec.Damage {
				require.Equal(t, rs[n-1].at.Frame, d.From)
				require.Equal(t, d.From+wal.BlockSize, d.To)
				require.False(t, d.Listed, "nobody knows what else was there")
			}
		}
	}
}

// TestABlockThatCanBeReadAgainBehindOneThatCannotHidesNoLaterFrame: of two headers that one start could not read the
// next can read the second, which names a frame that nobody has seen.
func TestABlockThatCanBeReadAgainBehindOneThatCannotHidesNoLaterFrame(t *testing.T) {
	const n = 5
	b, _, _, rs := written(t, n, 700, 0)
	first := int64(fileOffset(rs[n-2].at.Frame))
	b.do(func(h host.Host, sc *host.Scope) error {
		l, _, err := openBad(h, sc, first, first+2*wal.BlockSize, 0)
		if err != nil {
			return err
		}
		_, err = fill(h, sc, l, n, 1, 700)
		return err
	})
	b.kill()
	b.do(func(h host.Host, sc *host.Scope) error {
		_, rec, err := openBad(h, sc, first, first+wal.BlockSize, 0)
		if err != nil {
			return err
		}
		require.Equal(t, slices.Delete(upTo(n+1), n-2, n-1), bases(rec.Entries))
		require.Zero(t, rec.Torn.Frames)
		return nil
	})
}

// TestASuperblockThatCannotBeReadIsWarnedOf: either slot alone starts a right scan (rule 14).
func TestASuperblockThatCannotBeReadIsWarnedOf(t *testing.T) {
	const n = 4
	b, _, after, _ := written(t, n, 9000, time.Second)
	for _, at := range []int64{0, int64(len(after)) - wal.BlockSize} {
		b.do(func(h host.Host, sc *host.Scope) error {
			_, rec, err := openBad(h, sc, at, at+wal.BlockSize, 0)
			require.NoError(t, err)
			require.Equal(t, upTo(n), bases(rec.Entries))
			require.Empty(t, rec.Damage)
			require.Len(t, rec.Warnings, 1)
			return nil
		})
		b.kill()
	}
}

// TestAVolumeThatCannotBeReadAtAllIsRefused, and one that could not for a while loses nothing.
func TestAVolumeThatCannotBeReadAtAllIsRefused(t *testing.T) {
	const n = 4
	b, _, after, _ := written(t, n, 9000, 0)
	whole := int64(len(after))
	for _, c := range []struct {
		from  int64
		until time.Duration
		want  error
	}{
		{0, 0, host.ErrIO}, {0, 20 * time.Second, nil}, {wal.BlockSize, 20 * time.Second, nil},
	} {
		b.do(func(h host.Host, sc *host.Scope) error {
			_, rec, err := openBad(h, sc, c.from, whole, c.until)
			require.ErrorIs(t, err, c.want)
			if c.want == nil {
				require.Equal(t, upTo(n), bases(rec.Entries))
				require.Empty(t, rec.Damage)
				require.Empty(t, rec.Warnings)
			}
			return nil
		})
		b.kill()
	}
}

// TestABlockThatCannotBeReadIsCopiedAsZeros: a copy of what is damaged covers just the block that gives the error. It
// has all the rest. Of a volume that gives nothing there is no copy.
func TestABlockThatCannotBeReadIsCopiedAsZeros(t *testing.T) {
	b, _, img, rs := written(t, 4, 9000, 0)
	at := int64(fileOffset(rs[1].at.Frame)) + wal.BlockSize
	b.do(func(h host.Host, sc *host.Scope) error {
		l, rec, err := openBad(h, sc, at, at+wal.BlockSize, 0)
		require.NoError(t, err)
		require.Len(t, rec.Damage, 1)
		want := slices.Clone(img[fileOffset(0):fileOffset(l.Durable())])
		clear(want[at-int64(fileOffset(0)):][:wal.BlockSize])
		got := make([]byte, len(want))
		var since host.Time
		for begun := h.Now(); h.Now() < begun.Add(29*time.Second); {
			require.ErrorIs(t, l.ReadRaw(sc, 0, got, &since), host.ErrIO, "the volume may be away for a moment")
			require.NoError(t, h.Sleep(sc, time.Second))
		}
		require.NoError(t, h.Sleep(sc, 2*time.Second))
		require.NoError(t, l.ReadRaw(sc, 0, got, &since))
		require.Equal(t, want, got)
		b.w.SetFaults(sim.Faults{ReadError: sim.Always})
		require.ErrorIs(t, l.ReadRaw(sc, 0, got, &since), host.ErrIO)
		b.w.SetFaults(sim.Faults{})
		return l.Close(sc)
	})
}
