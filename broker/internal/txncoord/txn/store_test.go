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

// pipelinedSnapshot is the sample after another transaction has begun behind the one that is committing.
func pipelinedSnapshot() []byte {
	s, _ := Restore(sampleSnapshot())
	e := *s.Get("PrepareCommit")
	e.Status, e.Pipelined, e.Ordinal, e.Partitions = Ongoing, true, 4, []Partition{second}
	s.apply(e)
	return s.Snapshot()
}

func TestSnapshotMatchesGoldenFile(t *testing.T) {
	requireGolden(t, "testdata/snapshot-v1.hex", sampleSnapshot())
	s := requireGolden(t, "testdata/snapshot-pipelined.hex", pipelinedSnapshot())
	require.Equal(t, []Partition{second}, s.Get("PrepareCommit").Partitions)
	require.Equal(t, []Partition{first, second}, s.Get("PrepareCommit").Earlier.Partitions)
}

func requireGolden(t *testing.T, path string, snapshot []byte) *Store {
	if *rewrite {
		var text []byte
		for line := range slices.Chunk(snapshot, 32) {
			text = append(hex.AppendEncode(text, line), '\n')
		}
		require.NoError(t, os.WriteFile(path, text, 0o644))
	}
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	golden, err := hex.DecodeString(strings.ReplaceAll(string(text), "\n", ""))
	require.NoError(t, err)
	require.Equal(t, golden, snapshot)
	s, err := Restore(golden)
	require.NoError(t, err)
	require.Equal(t, golden, s.Snapshot())
	require.Equal(t, []Partition{first, second}, s.Get("Ongoing").Partitions)
	require.Nil(t, s.Get("Dead"))
	return s
}

func TestEveryCorruptionOfASnapshotIsDetected(t *testing.T) {
	good := pipelinedSnapshot()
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
	f.Add(pipelinedSnapshot(), (&Entry{ID: "PrepareAbort", Status: Ongoing, Pipelined: true}).appendTo(nil))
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
