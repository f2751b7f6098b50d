package custodymodel

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/testtier"
)

func TestEveryReachableWALGetsAHolderAndEveryRuleIsNeeded(t *testing.T) {
	m := claims(testtier.Pick[int8](2, maxFaults))
	for _, c := range m.Cases {
		if testing.Short() && c.Steps > 5 { // these explore most of the model
			continue
		}
		t.Run(strings.Join(c.Off, ","), func(t *testing.T) {
			claim := m.Check(c)
			t.Logf("%d states\n%s", claim.Verdict.States, strings.Join(claim.Verdict.Story, "\n"))
			require.Empty(t, claim.Wrong)
		})
	}
}

func TestEveryRuleIsInTheTable(t *testing.T) {
	text, err := os.ReadFile("../../../docs/internals/protocol.md")
	require.NoError(t, err)
	for _, r := range rules {
		row := "\n| custody | " + r.name + " | "
		require.Equal(t, 1, strings.Count(string(text), row), row)
	}
}
