package run

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/workload"
)

func TestASweepListsTheCallsThatItNeverFailed(t *testing.T) {
	s := NewSummary(Range{}, false)
	s.Add(&Result{InternalCalls: workload.InternalCalls{
		"txn.marker": {Calls: 9, Failed: 1}, "append.dead-letter": {Calls: 4, Slow: 1},
	}})
	s.Add(&Result{InternalCalls: workload.InternalCalls{"txn.marker": {Calls: 2, Slow: 1, Late: 1}}})
	var brief, details strings.Builder
	s.writeInternalCalls(&brief, false)
	s.writeInternalCalls(&details, true)
	require.Equal(t, 1, strings.Count(brief.String(), "\n"))
	require.Regexp(t, `append.dead-letter +4 calls, never failed, late\n`, details.String())
	require.Contains(t, details.String(), "propose.create-topic")
	require.NotContains(t, details.String(), "txn.marker")
	listed := s.File("").NeverFailed
	require.Contains(t, listed,
		workload.NeverFailed{Site: "append.dead-letter", Calls: 4, Outcomes: []string{"failed", "late"}})
	require.Contains(t, listed, workload.NeverFailed{Site: "append.fifo-message", Outcomes: []string{"failed", "slow"}})
}
