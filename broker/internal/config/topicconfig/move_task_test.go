package topicconfig

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMoveTasksMatchTheirGoldenFile(t *testing.T) {
	golden, err := os.ReadFile("testdata/queue-moves.json")
	require.NoError(t, err)
	stored := Overrides{{Key: "queue.settings", Value: strings.TrimSpace(string(golden))}}
	q := &Queue{Created: 1, Moves: []MoveTask{
		{
			ID: "b", To: "jobs", Rate: 5, Grantor: Grantor{"User:ann", "10.0.0.1", "ns.a."}, Started: 3, End: 9, Total: 7,
			Status: MoveCancelling, Moved: 4,
		},
		{ID: "a", Grantor: Grantor{Principal: "User:bob"}, Started: 2, Status: MoveFailed, Failure: "gone", Missing: true},
	}}
	require.Equal(t, stored, Overrides{}.WithQueue(q, nil))
	require.Equal(t, q, stored.Queue())
}
