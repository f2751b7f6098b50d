package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal"
)

const indexFile = ringFile + ".index"

// blindVolume has no index.
type blindVolume struct{ host.Volume }

func (v blindVolume) Open(path string, flag host.Flag) (host.File, error) {
	if strings.HasSuffix(path, ".index") {
		return nil, host.ErrNotExist
	}
	return v.Volume.Open(path, flag)
}

func indexing(cfg *wal.Config, _ *wal.Expect) { cfg.Index, cfg.Heads = true, 16 }

// recoverTwice recovers the ring for its holder, with and without the index, and returns how many bytes of the ring
// and the index each read. What is found must be the same, and be what was written.
func recoverTwice(h host.Host, sc *host.Scope, trimmed wal.Position) (with, without int, err error) {
	vol, err := h.Disk().Volume(sc, "v")
	if err != nil {
		return 0, 0, err
	}
	cfg := wal.ReadConfig{Heads: 16}
	if cfg.Reading, err = wal.NewReading(h); err != nil {
		return 0, 0, err
	}
	want := wal.Expect{Cluster: testIdentity.Cluster, Volume: testIdentity.Volume, WAL: testIdentity.WAL}
	l, a, err := wal.OpenReadOnly(sc, h, countingVolume{vol, &with}, ringFile, cfg, want)
	if err != nil {
		return 0, 0, err
	}
	_, b, err := wal.OpenReadOnly(sc, h, countingVolume{blindVolume{vol}, &without}, ringFile, cfg, want)
	if err != nil {
		return 0, 0, err
	}
	scanned := with
	if fmt.Sprint(a.Frames, a.Start, a.End, a.Torn, a.Damage, a.Entries) !=
		fmt.Sprint(b.Frames, b.Start, b.End, b.Torn, b.Damage, b.Entries) {
		return 0, 0, fmt.Errorf("with the index:\n%+v\nwithout:\n%+v", a, b)
	}
	for _, f := range a.Entries {
		got := make([]byte, f.Len)
		if f.Frame < trimmed {
			continue
		}
		if err := l.ReadAt(sc, f.Extent, got); err != nil || !bytes.Equal(got, payload(int(f.Base), len(got))) {
			return 0, 0, fmt.Errorf("record %d: %w", f.Base, err)
		}
	}
	l.Trim(a.End)
	return scanned, without, l.SearchRest(sc)
}

// TestARecoveryByTheIndexFindsWhatTheRingHolds whatever was written, trimmed and restarted before, whatever of the
// index a crash or rot left, and however often its holder wrote around the ring.
func TestARecoveryByTheIndexFindsWhatTheRingHolds(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		b := newBench(t, sim.Config{Seed: rapid.Uint64Min(1).Draw(rt, "seed")})
		next, trimmed := 0, wal.Position(0)
		for range rapid.IntRange(1, 4).Draw(rt, "runs") {
			size := rapid.SampledFrom([]int{20, 3000, 5000, 20000}).Draw(rt, "size")
			n := rapid.IntRange(0, 120).Draw(rt, "records")
			group := rapid.IntRange(1, 5).Draw(rt, "group")
			stay := rapid.IntRange(0, 200<<10).Draw(rt, "bytes kept")
			closed := rapid.Bool().Draw(rt, "closed")
			b.do(func(h host.Host, sc *host.Scope) error {
				l, _, err := open(h, sc, indexing)
				if err != nil {
					return err
				}
				for ; n > 0; n -= group {
					var rs []*record
					for range group {
						r := newRecord(h, 1, int64(next), payload(next, size))
						next++
						if err := l.Append(sc, 0, r); err != nil {
							return err
						}
						rs = append(rs, r)
					}
					for _, r := range rs {
						if err := r.wait(); err != nil {
							return err
						}
					}
					if end := l.Durable(); end > wal.Position(stay/2) {
						l.Trim(end - wal.Position(stay/2))
					}
				}
				trimmed = l.Trimmed()
				if closed {
					return l.Close(sc)
				}
				return h.Sleep(sc, time.Second)
			})
			if rapid.Bool().Draw(rt, "power lost") {
				b.m.Kill()
			} else {
				b.kill()
			}
		}
		if img, ok := b.m.Volume("v").Current(indexFile); ok && len(img) > 0 && rapid.Bool().Draw(rt, "rot") {
			at := rapid.IntRange(0, len(img)-1).Draw(rt, "byte")
			require.True(rt, b.m.Volume("v").Flip(indexFile, int64(at), 1<<rapid.IntRange(0, 7).Draw(rt, "bit")))
		}
		b.do(func(h host.Host, sc *host.Scope) error {
			_, _, err := recoverTwice(h, sc, trimmed)
			return err
		})
	})
}

func TestARecoveryByTheIndexReadsLittleOfTheRing(t *testing.T) {
	b := newBench(t, sim.Config{})
	b.do(func(h host.Host, sc *host.Scope) error {
		l, _, err := open(h, sc, indexing)
		if err != nil {
			return err
		}
		if _, err := fill(h, sc, l, 0, 25, 4000); err != nil {
			return err
		}
		return h.Sleep(sc, time.Second)
	})
	b.kill()
	var with, without int
	b.do(func(h host.Host, sc *host.Scope) (err error) {
		with, without, err = recoverTwice(h, sc, 0)
		return err
	})
	require.Less(t, with, without*2/3) // most of it is the window behind the end, which is read as ever
}

// TestWithoutRoomForAnIndexTheLogGoesOn: nothing that it promises rests on the index.
func TestWithoutRoomForAnIndexTheLogGoesOn(t *testing.T) {
	for name, when := range map[string]int{"from the start": 0, "later": 1} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, sim.Config{})
			b.do(func(h host.Host, sc *host.Scope) error {
				vol, err := h.Disk().Volume(sc, "v")
				if err != nil {
					return err
				}
				cfg, err := ringConfig(h)
				if err != nil {
					return err
				}
				cfg.Index = true
				l, _, err := wal.Open(nil, h, &fullVolume{vol, when}, ringFile, cfg, wal.Expect{WAL: testIdentity.WAL})
				if err != nil {
					return err
				}
				for i := range 200 {
					if _, err := fill(h, sc, l, i, 1, 4000); err != nil {
						return err
					}
					l.Trim(l.Durable())
				}
				return l.Close(sc)
			})
		})
	}
}

// fullVolume has no room for an index: at once, or once it is written.
type fullVolume struct {
	host.Volume
	when int
}

type fullFile struct {
	host.File
	left int
}

func (v *fullVolume) Open(path string, flag host.Flag) (host.File, error) {
	f, err := v.Volume.Open(path, flag)
	if err == nil && path == indexFile {
		return &fullFile{f, v.when}, nil
	}
	return f, err
}

func (f *fullFile) Resize(size int64) error {
	if f.left == 0 {
		return host.ErrNoSpace
	}
	return f.File.Resize(size)
}

func (f *fullFile) WriteAt(p []byte, off int64) (int, error) {
	if f.left--; f.left < 0 {
		return 0, errors.New("the volume is full")
	}
	return f.File.WriteAt(p, off)
}
