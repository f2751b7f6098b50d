package kafka

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTxnOffsetCommitGetsOnlyTheCodesOfItsVersion(t *testing.T) {
	for _, c := range []struct {
		code, earlier Code
		since         int16
	}{
		{codeCoordinatorLoadInProgress, codeCoordinatorNotAvailable, 2},
		{codeTransactionAbortable, codeInvalidTxnState, 4},
		{codeStaleMemberEpoch, codeIllegalGeneration, 6},
	} {
		require.Equal(t, c.earlier, txnCommitCode(c.code, c.since-1))
		require.Equal(t, c.code, txnCommitCode(c.code, c.since))
	}
}
