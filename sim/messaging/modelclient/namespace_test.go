package modelclient

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/messaging/model"
)

func TestOnlyARedriveThatMayHaveCopiedIsInDoubt(t *testing.T) {
	for _, row := range []struct {
		response string
		sent     bool
		want     model.RedriveOutcome
	}{
		{"", false, model.RedriveRefused},
		{"", true, model.RedriveUnanswered},
		{`{"result":{"moved":1,"refusal":"too large"}}`, true, model.RedriveDone},
		{`{"error":{"code":"not found"}}`, true, model.RedriveRefused},
		{`{"error":{"code":"unavailable"}}`, true, model.RedriveFailed},
		{`{"error":{"code":"invalid"},"result":{"moved":1}}`, true, model.RedriveFailed},
	} {
		require.Equal(t, row.want, redriveOutcome([]byte(row.response), row.sent), "%+v", row)
	}
}
