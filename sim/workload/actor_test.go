package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/host"
)

func TestAReaderThatIsDoneBeforeTheFirstRecordReadsOn(t *testing.T) {
	const producer, reader, patience = 1, 11, host.Time(time.Second)
	p := Plan{Format: planFormat, Seed: 1, Settings: Plain()}
	for range opsLeast {
		p.Ops = append(p.Ops, Op{Client: reader, Kind: OpFetch, MaxBytes: 1 << 10, Patience: patience})
	}
	p.Ops = append(p.Ops, Op{Client: producer, At: host.Time(time.Minute), Kind: OpProduce, Patience: patience,
		Batches: []Batch{{Records: []int{5}}}})
	r := Replay(p, Options{})
	require.NoError(t, r.Err)
	require.Equal(t, 1, r.Verdict.Counts.ReadRecords)
}
