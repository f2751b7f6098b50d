package server

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestClusterCommandsBesideAStandaloneServer(t *testing.T) {
	clitest.InNewDirectory(t)
	n, addr := startMeteredNode(t, func(cfg *node.Config) { cfg.UploadAge = time.Hour })
	newCLI(t, "-b", n.Advertised()).Run("topic create orders -p 3")
	newCLI(t, "-b", n.Advertised()).Write("a\n", "produce", "orders")
	nobody := clitest.FreeAddr(t)
	// With both addresses, the commands take the path that they take with the defaults.
	for _, weir := range []clitest.CLI{newCLI(t, "--http", addr), newCLI(t, "--http", addr, "--cluster", nobody)} {
		require.Regexp(t, `standalone server .*\n.*\n1 +controller\+broker +`+n.Advertised()+` .* live +3\n$`,
			weir.Run("cluster status"))
		require.Regexp(t, `\n1 +\d+ +live +- +`+n.Advertised()+` +3 +[\d.]+ (Ki)?B `, weir.Run("broker list"))
		var status struct {
			Cluster            string
			Standalone, Outage bool
		}
		require.NoError(t, json.Unmarshal([]byte(weir.Run("cluster status --json")), &status))
		require.Equal(t, n.ClusterID(), status.Cluster)
		require.True(t, status.Standalone)
		require.False(t, status.Outage)
		for _, line := range []string{
			"cluster explain", "cluster unpin orders", "cluster remove 1", "cluster upgrade",
			"broker drain 1", "broker fence 1", "broker forget 1",
		} {
			weir.Fails(line, "does not apply to a standalone server: ")
		}
	}
}

func TestClusterStatusSaysWhatItFoundInstead(t *testing.T) {
	clitest.InNewDirectory(t)
	responding := func(code int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(code)
			_, _ = io.WriteString(w, body) // the command reports a short response
		}))
		t.Cleanup(server.Close)
		return "--http " + server.URL
	}
	const outage = `{"cluster":"c","standalone":true,"broker":{"id":1,"state":"live"},"health":{"offlinePartitions":2}}`
	nobody := clitest.FreeAddr(t)
	for _, c := range []struct{ flags, want string }{
		{"--cluster " + nobody, "For a standalone server, give its --http address"},
		{"--http " + nobody, "is `weir server` running there?"},
		{fmt.Sprintf("--cluster %s --http %[1]s", nobody), "no controller responds at " + nobody},
		{responding(http.StatusOK, `{"cluster":"c","controllers":["a:1"]}`), "set --cluster to one of its controllers: a:1"},
		{responding(http.StatusOK, outage), "has an outage: offline_partitions"},
		{responding(http.StatusOK, "<html>"), "not that of a weir server"},
		{responding(http.StatusNotFound, ""), "an earlier release"},
		{responding(http.StatusServiceUnavailable, ""), "still starting"},
		{responding(http.StatusUnauthorized, ""), "--http-token-file"},
	} {
		_, err := runWeir(strings.Fields("cluster status " + c.flags)...)
		require.ErrorContains(t, err, c.want, c.flags)
		require.NotContains(t, err.Error(), "call method")
	}
}
