package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

func TestAFailuresPlanEndsWhereItsClientsDidAndIsTheSameRun(t *testing.T) {
	fails := func(p *Plan) *Result {
		r := newRun(Options{Record: true}, p, true)
		r.w.After(host.Time(3*time.Second), func() { r.fail(oracleAnswer, "on purpose") })
		return r.whole()
	}
	first := fails(NewPlan(1, Plain()))
	require.Equal(t, oracleAnswer, first.Oracle)
	require.Len(t, first.Plan.Ops, first.Ops+len(first.Settings.Clients), "those done, and one more of each client")
	require.Equal(t, first.Hash, fails(first.Plan).Hash)
}
