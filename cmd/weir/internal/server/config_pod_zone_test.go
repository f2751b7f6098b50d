package server

import (
	"encoding/pem"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host/oshost"
)

// enterPod gives the test the environment of a pod whose API server shows the Nodes zoned and plain.
func enterPod(t *testing.T) {
	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Authorization") + " " + r.URL.Path {
		case "Bearer test /api/v1/nodes/zoned":
			_, _ = io.WriteString(w, `{"metadata": {"labels": {"topology.kubernetes.io/zone": "east-1a"}}}`)
		case "Bearer test /api/v1/nodes/plain":
			_, _ = io.WriteString(w, `{"metadata": {}}`)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	t.Cleanup(api.Close)
	dir := t.TempDir()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	for name, text := range map[string]string{"token": "test", "namespace": "ns", "ca.crt": string(ca)} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	ip, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	t.Setenv("KUBERNETES_SERVICE_HOST", ip)
	t.Setenv("KUBERNETES_SERVICE_PORT", port)
	t.Setenv("WEIR_KUBERNETES_SERVICE_ACCOUNT", dir)
}

func TestAPodTakesTheZoneOfItsNode(t *testing.T) {
	enterPod(t)
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Node: "test", Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	for args, want := range map[string]struct{ rack, err string }{
		"zoned --zone-routing": {rack: "east-1a"},
		"plain":                {},
		"plain --zone-routing": {err: "needs the zone of this broker"},
		"hidden":               {err: "a ClusterRole that can get nodes"},
		"zoned --rack a":       {err: "remove one of them"},
	} {
		var cfg node.Config
		c, err := settings(t, "", strings.Fields(clusterArgs+"--kubernetes-node "+args)...)
		if err == nil {
			err = c.eachSection(func(s configSection) error { return s.provide(h, &c, &cfg) })
		}
		if want.err != "" {
			require.ErrorContains(t, err, want.err, args)
			continue
		}
		require.NoError(t, err, args)
		require.Equal(t, want.rack, cfg.Rack, args)
	}
}
