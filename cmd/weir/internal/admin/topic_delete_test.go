package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestDeletePrintsAWayBackThatWorks(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	wayBack := func() string { return clitest.Submatches(`bring it back: weir (.*)`, c.Run("topic delete t"))[0] }
	c.Run("topic create t -c retention.ms=99999999")
	c.Write("old\n", "produce", "t")
	require.Equal(t, "topic undelete t", wayBack())
	require.NotContains(t, c.Run("topic list --json"), `"t"`)
	firstID := clitest.Submatches(`"id": ?"([^"]+)"`, c.Run("topic list --deleted --json"))[0]

	c.Write("new\n", "produce", "t")
	c.Fails("topic undelete t", "another topic has taken the name")
	second := wayBack()
	c.Fails("topic undelete t", "choose one with --id")
	c.Run(second)
	require.Equal(t, "new\n", c.Run("consume t -e"))

	c.Run("topic delete t")
	c.Run("topic undelete t --id=" + firstID)
	require.Equal(t, "old\n", c.Run("consume t -e"))
	require.Contains(t, c.Run("topic describe t"), "retention.ms=99999999")

	c.Run("topic delete t --purge")
	c.Fails("topic undelete t", "no such deleted topic")
}
