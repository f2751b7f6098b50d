package filestore_test

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// patientBody can wait the first few times that it is asked.
type patientBody struct {
	objectstore.Body
	times int
}

func (b *patientBody) CanWait() bool {
	b.times--
	return b.times >= 0
}

func TestAnObjectThatCanWaitIsWrittenInSyncedSteps(t *testing.T) {
	const mib = 4 * stepBytes
	for name, tc := range map[string]struct {
		size, patience int
		sync           time.Duration
		want           string // w is a write, s a sync, and _ a pause
	}{
		"urgent":                {2*mib + 100, 0, time.Millisecond, "wwws"},
		"patient":               {mib + 100, 9, time.Millisecond, "ws_ws_ws_ws_ws"},
		"whole steps":           {2 * stepBytes, 9, time.Millisecond, "ws_ws"},
		"small":                 {100, 9, time.Millisecond, "ws"},
		"it becomes urgent":     {3 * mib, 1, time.Millisecond, "ws_ws_ws_ws_wws"},
		"the disk syncs slowly": {3 * mib, 9, 2 * time.Second, "ws_ws_ws_ws_wws"},
	} {
		t.Run(name, func(t *testing.T) {
			var got strings.Builder
			var syncEnd host.Time // of the call before, if that was a sync
			disk := sim.DiskConfig{Sync: sim.Latency{Min: tc.sync, Max: tc.sync}}
			w := sim.New(sim.Config{Seed: 1, Disk: disk, OnCall: func(c sim.Call) {
				switch c.Op {
				case sim.OpWrite:
					if syncEnd != 0 && c.At >= syncEnd.Add(time.Millisecond) {
						got.WriteString("_")
					}
					got.WriteString("w")
					syncEnd = 0
				case sim.OpSync:
					got.WriteString("s")
					syncEnd = c.At.Add(tc.sync)
				default:
				}
			}})
			content := bytes.Repeat([]byte("0123456"), tc.size)[:tc.size]
			var stored []byte
			require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
				s, err := openSim(h, sc)
				if err != nil {
					return err
				}
				got.Reset()
				syncEnd = 0
				if err := s.Put(sc, "k", &patientBody{objectstore.BytesBody(content), tc.patience}); err != nil {
					return err
				}
				stored, err = read(sc, s, "k")
				return err
			}))
			require.NoError(t, w.Close())
			require.Equal(t, tc.want, got.String())
			require.True(t, bytes.Equal(content, stored))
		})
	}
}

func TestPacedPutsThatOverlapTakeLargerSteps(t *testing.T) {
	var largest int64
	w := sim.New(sim.Config{Seed: 1, OnCall: func(c sim.Call) {
		if c.Op == sim.OpWrite {
			largest = max(largest, c.Len)
		}
	}})
	require.NoError(t, w.Do(w.Machine("a"), func(h host.Host, sc *host.Scope) error {
		s, err := openSim(h, sc)
		if err != nil {
			return err
		}
		puts := host.NewGroup(h, sc)
		for _, key := range []string{"a", "b"} {
			puts.Go("put", func(sc *host.Scope) error {
				return s.Put(sc, key, &patientBody{objectstore.BytesBody(make([]byte, 8*stepBytes)), 9})
			})
		}
		return puts.Wait()
	}))
	require.NoError(t, w.Close())
	require.EqualValues(t, 2*stepBytes, largest)
}
