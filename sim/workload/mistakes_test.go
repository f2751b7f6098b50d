package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/fault"
)

func TestMistakesAreMade(t *testing.T) {
	s := Plain()
	s.Duration, s.Crash.Stops = 3*time.Second, []time.Duration{time.Second}
	s.Mistakes = MistakeSettings{WrongBucket: 1, CopyAt: time.Second, Clone: true, RestoreAt: 2900 * time.Millisecond}
	r := newRun(Options{Seed: 1}, NewPlan(1, s), false)
	defer r.close()
	require.NoError(t, r.work())
	require.NoError(t, r.finish())
	for _, kind := range []fault.Kind{fault.WrongBucket, fault.StaleData, fault.ClonedData} {
		require.EqualValues(t, 1, r.fired(kind), "%s", kind)
	}
	require.Equal(t, 2, r.exercised[WorkCrashRestores])
	require.Equal(t, 1, r.exercised[WorkCleanRestores])
}
