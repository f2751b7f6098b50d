package run

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/mutant"
)

func TestAHuntCountsAFailureButNoTimeout(t *testing.T) {
	for _, tc := range []struct {
		life    string
		timeout time.Duration
		found   int
	}{
		{"fails with a mutant", time.Minute, 1},
		{"slow with a mutant", time.Second, 0},
	} {
		t.Run(tc.life, func(t *testing.T) {
			hunt := Hunt{
				Program: testProgram(t, tc.life), Bugs: []mutant.Bug{{ID: mutant.CopyAccepted}},
				Starts: []uint64{1}, Most: 1, Timeout: tc.timeout,
			}
			result := hunt.Run(t.Context())
			require.Equal(t, tc.found, result.Found, "%+v", result.Mutants)
		})
	}
}
