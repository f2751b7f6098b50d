package thanosstore

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore/badstore"
)

func TestNoMalformedResponseCausesAPanic(t *testing.T) {
	for name, open := range map[string]func(*testing.T, string) *Store{"gcs": gcsAt, "azure": azureAt, "oss": ossAt} {
		t.Run(name, func(t *testing.T) {
			var reply atomic.Pointer[badstore.Reply]
			s := open(t, serve(t, func(w http.ResponseWriter, r *http.Request) { reply.Load().ServeHTTP(w, r) }))
			h := newHost(t)
			for _, r := range badstore.MalformedReplies() {
				reply.Store(&r)
				sc, cancel := h.Root().Child(h.Now().Add(2 * time.Second))
				require.NoError(t, badstore.Survives(sc, s), "%+v", r)
				s.Warning(sc)
				_ = s.Unsupported(sc)
				_, _, _ = s.Redundancy(sc)
				cancel()
			}
		})
	}
}

func TestAHierarchicalNamespaceIsUnsupported(t *testing.T) {
	for _, enabled := range []bool{false, true} {
		s := azureAt(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.Header().Set("X-Ms-Is-Hns-Enabled", fmt.Sprint(enabled))
		}))
		require.Equal(t, enabled, s.Unsupported(t.Context()) != nil)
	}
}
