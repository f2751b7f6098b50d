package txn

import (
	"bytes"
	"encoding/hex"
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

func sampleSnapshot() []byte {
	s, _ := Restore(nil)
	for status := range Dead + 1 {
		e := Entry{
			ID: status.String(), Status: status, Producer: Producer{1000 + int64(status), 7}, Previous: NoProducer,
			TimeoutMs: 60_000, Ordinal: 3, StartMs: 1_700_000_000_000, UpdateMs: 1_700_000_000_250,
		}
		if status.open() {
			e.Partitions = []Partition{second, first}
		}
		if status == CompleteCommit {
			e.Previous = Producer{e.Producer.ID, 6}
		}
		s.apply(e)
	}
	return s.Snapshot()
}

func TestSnapshotMatchesGoldenFile(t *testing.T) {
	const path = "testdata/snapshot-v1.hex"
	if *rewrite {
		var text []byte
		for line := range slices.Chunk(sampleSnapshot(), 32) {
			text = append(hex.AppendEncode(text, line), '\n')
		}
		require.NoError(t, os.WriteFile(path, text, 0o644))
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	golden, err := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
	require.NoError(t, err)
	require.Equal(t, golden, sampleSnapshot())
	s, err := Restore(golden)
	require.NoError(t, err)
	require.Equal(t, golden, s.Snapshot())
	require.Equal(t, []Partition{first, second}, s.Get("Ongoing").Partitions)
	require.Nil(t, s.Get("Dead"))
}

func TestEveryCorruptionOfASnapshotIsDetected(t *testing.T) {
	good := sampleSnapshot()
	for i := range good {
		flipped := bytes.Clone(good)
		flipped[i] ^= 1
		_, err := Restore(flipped)
		require.ErrorIs(t, err, ErrCorrupt, "bit flip at %d", i)
		if i > 0 {
			_, err = Restore(good[:i])
			require.ErrorIs(t, err, ErrCorrupt, "truncated to %d", i)
		}
	}
}

func FuzzRestoreAndApply(f *testing.F) {
	f.Add(sampleSnapshot(), (&Entry{ID: "Ongoing", Status: Ongoing, Partitions: []Partition{first}}).appendTo(nil))
	f.Fuzz(func(t *testing.T, snapshot, record []byte) {
		s, err := Restore(snapshot)
		if err != nil {
			return
		}
		if before := s.Snapshot(); s.Apply(record) != nil {
			require.Equal(t, before, s.Snapshot())
		}
		again, err := Restore(s.Snapshot())
		require.NoError(t, err)
		require.Equal(t, s, again)
	})
}
