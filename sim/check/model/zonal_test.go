package model

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestZonalCounterexamplesThatShorterOnesHide: a case shows only its shortest story, and these matter as well.
func TestZonalCounterexamplesThatShorterOnesHide(t *testing.T) {
	tests := []struct {
		name, off, broken string
	}{
		{"one copy is outvoted", "two-copies", "AckedDurable"},
		{"one store counted twice is outvoted", "distinct-stores", "AckedDurable"},
		{"plain two of three gives differing ends", "bucket-decides", "SameEnd"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			m := zonalOf([]zonalScenario{{lists: []zonalSet{0b111}, objects: 1, recoverers: 2}})
			// No store fails, and a story counts only if the bucket has no copy of the object.
			m.Broken = func(s zonalState) string {
				if s.keys[0].in[zonalBucket] == zonalObject {
					return ""
				}
				return zonalBroken(s)
			}
			require.True(t, Explore(m, nil, Limit).Safe())
			require.Equal(t, tt.broken, Explore(m, []string{tt.off}, Limit).Broken)
		})
	}
}
