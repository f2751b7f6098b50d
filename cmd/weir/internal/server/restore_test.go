package server

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/metadata"
	"github.com/weirmq/weir/node"
)

func TestClusterIDHasTwoSpellings(t *testing.T) {
	id := metadata.UUID{0xfb, 2, 3}
	for _, text := range []string{id.String(), id.Base64()} {
		got, err := parseClusterID(text)
		require.NoError(t, err)
		require.Equal(t, id, got)
	}
	_, err := parseClusterID("prod")
	require.ErrorContains(t, err, `--cluster-id "prod"`)
}

func TestRestoreFromAnEmptyStoreFails(t *testing.T) {
	cmd := rootCommand()
	cmd.SetArgs([]string{"restore", "--data", t.TempDir()})
	require.ErrorIs(t, cmd.Execute(), node.ErrNoSnapshot)
}

func TestRestoreReportListsPartialTransactions(t *testing.T) {
	report := restoreReport(node.Restored{Transactions: node.RestoredTransactions{
		Aborted: 1, Partial: []node.PartialTransactions{
			{TransactionalID: "a\x1b", ProducerID: 7, Count: 2, Partitions: []string{"t-0", "t-1"}},
			{ProducerID: 8, Count: 1, Elsewhere: true},
		},
	}}, &serverConfig{})
	for _, want := range []string{
		"0 committed, 1 aborted", `transactional id "a\x1b" (producer 7): 2 committed`, "offsets in t-0, t-1\n",
		"producer 8, whose transactional id is lost: 1 committed",
	} {
		require.Contains(t, report, want)
	}
}
