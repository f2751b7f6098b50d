package clustersettings

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBudgetsAsUsersTypeThem(t *testing.T) {
	s := Table[WALBudget]
	for text, want := range map[string]float64{
		"auto": 0, " Auto ": 0, "none": math.Inf(1), "NONE": math.Inf(1), "unlimited": math.Inf(1), "-1": math.Inf(1),
		"25": 25, "25/s": 25, "25 / sec": 25, "0.5": 0.5, ".1": 0.1, "1000000": 1e6,
	} {
		value, err := s.ParseFlag(text)
		require.NoError(t, err, text)
		require.Equal(t, want, PutsPerSecond(value), text)
		again, ok := s.ParseText(s.Text(value))
		require.True(t, ok, text)
		require.Equal(t, value, again, text)
		require.Equal(t, s.Text(value), s.Format(value), text)
	}
	for _, text := range []string{"", "0", "0.05", "-2", "1,000", "1000001", "NaN", "Inf", "100ms", "10/min"} {
		_, err := s.ParseFlag(text)
		require.ErrorContains(t, err, "expected auto, none, or PUTs a second", text)
	}
}
