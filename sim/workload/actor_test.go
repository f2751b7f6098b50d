package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

// planWithOneLateWrite returns a plan whose reader uses up its operations before the producer's only one begins.
func planWithOneLateWrite() Plan {
	const producer, reader, patience = 1, 11, host.Time(time.Second)
	p := Plan{Format: planFormat, Seed: 1, Settings: Plain()}
	for range opsLeast {
		p.Ops = append(p.Ops, Op{Client: reader, Kind: OpFetch, MaxBytes: 1 << 10, Patience: patience})
	}
	p.Ops = append(p.Ops, Op{Client: producer, At: host.Time(time.Minute), Kind: OpProduce, Patience: patience,
		Batches: []Batch{{Records: []int{5}}}})
	return p
}

func TestAReaderThatIsDoneBeforeTheFirstRecordReadsOn(t *testing.T) {
	r := Replay(planWithOneLateWrite(), Options{})
	require.NoError(t, r.Err)
	// The producer repeats its write, so the reader's first successful fetch can return several records.
	require.Positive(t, r.Verdict.Counts.ReadRecords)
}

func TestAProducerThatIsDoneWithTooFewAcknowledgementsProducesOn(t *testing.T) {
	r := Replay(planWithOneLateWrite(), Options{})
	require.NoError(t, r.Err)
	require.GreaterOrEqual(t, r.Verdict.Counts.Acked, producedLeast)
}
