package storehttp

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

func TestAHedgeUsesANewConnectionAndReplacesASilentPool(t *testing.T) {
	for name, major := range map[string]int{"HTTP1": 1, "HTTP2": 2} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.WriteString(w, r.RemoteAddr)
			}))
			server.EnableHTTP2 = true
			server.StartTLS()
			defer server.Close()
			transport, err := NewTransport(objectstore.HTTPConfig{InsecureSkipVerify: true, ForceAttemptHTTP2: major == 2})
			require.NoError(t, err)
			pool := NewPool(transport)
			defer pool.CloseIdleConnections()
			connection := func(ctx context.Context) string {
				req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, nil)
				require.NoError(t, err)
				resp, err := pool.RoundTrip(req)
				require.NoError(t, err)
				defer func() { require.NoError(t, resp.Body.Close()) }()
				require.Equal(t, major, resp.ProtoMajor)
				addr, err := io.ReadAll(resp.Body)
				require.NoError(t, err)
				return string(addr)
			}
			hedge, end := (*host.Scope)(nil).Task(objectstore.HedgeTask)
			defer end()

			pooled := connection(Context(nil))
			pool.heard.Store(int64(time.Hour))
			first := connection(Context(hedge))
			require.NotEqual(t, pooled, first)
			require.NotContains(t, []string{pooled, first}, connection(Context(hedge)))
			require.Equal(t, pooled, connection(Context(nil)), "a pool with recent responses is kept")

			pool.heard.Store(int64(-time.Hour))
			connection(Context(hedge))
			require.NotEqual(t, pooled, connection(Context(nil)))
		})
	}
}
