package localcluster

import (
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

const votesFile = "votes"

// lateVoter answers the probes of a node that is ready at once, but votes only when asked for the third time. It then
// leaves votesFile in the data directory.
func lateVoter(data string) http.HandlerFunc {
	var asked atomic.Int32
	return func(w http.ResponseWriter, r *http.Request) {
		if !r.URL.Query().Has("voter") {
			return
		}
		if asked.Add(1) < 3 || os.WriteFile(filepath.Join(data, votesFile), nil, 0o600) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}
}

func TestANewClusterIsUpOnceItsControllersVote(t *testing.T) {
	c, _ := newCluster(t, Spec{Controllers: 3, Brokers: 4})
	require.NoError(t, c.StartAll(t.Context()))
	for _, n := range c.Nodes() {
		_, err := os.Stat(filepath.Join(n.Data, votesFile))
		require.Equal(t, n.Controller, err == nil, "node %d", n.ID)
	}
}
