package admin

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/manage"
)

func TestConnectionListGivesEachAdviceOnce(t *testing.T) {
	var text strings.Builder
	require.NoError(t, connectionsText([]manage.Connection{
		{ID: "1-1-1", HeldBack: "client", Advice: "Raise linger.ms.", UnreadSeconds: new(0.0), Client: "app"},
		{ID: "1-1-2", Client: "quiet"},
		{ID: "1-1-3", HeldBack: "unread", Advice: "Raise --memory.", UnreadSeconds: new(18.04), Client: "bulk"},
		{ID: "1-1-4", HeldBack: "client", Advice: "Raise linger.ms.", Client: "app"},
	})(&text))
	require.Regexp(t, `(?m)^1-1-3 .* unread +18\.0s +bulk$`, text.String())
	_, advice, _ := strings.Cut(text.String(), "\n\n")
	require.Equal(t, "1-1-1 and 1 more are held back. Raise linger.ms.\n\n1-1-3 is held back. Raise --memory.\n", advice)
}
