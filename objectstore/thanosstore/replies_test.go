package thanosstore

import (
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
)

func TestAGCSPolicyIsNotTakenForAnExistingObject(t *testing.T) {
	for _, c := range []struct {
		reason, message string
		want            error
	}{
		{"conditionNotMet", "The condition does not hold.", objectstore.ErrExists},
		{"Precondition Failed", "An emulator words it so.", objectstore.ErrExists},
		{"orgPolicyConstraintFailed", "A policy forbids that.", objectstore.ErrDenied},
		{"conditionNotMet", "The request violates constraints/gcp.restrictNonCmekServices.", objectstore.ErrDenied},
	} {
		s := gcsAt(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			respond(w, http.StatusPreconditionFailed, `{"error":{"code":412,"message":%q,"errors":[{"reason":%q}]}}`,
				c.message, c.reason)
		}))
		err := s.PutIfAbsent(nil, "k", objectstore.BytesBody([]byte("x")))
		require.ErrorIs(t, err, c.want)
		if c.want == objectstore.ErrDenied {
			require.ErrorContains(t, err, c.message)
		}
	}
}

func TestOSSReportsVersioningThatIsEnabledLater(t *testing.T) {
	var versioned atomic.Bool
	m := newMockBucket()
	s := ossAt(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		if versioned.Load() {
			w.Header().Set("X-Oss-Version-Id", "1")
		}
		m.serveOSS(w, r)
	}))
	require.NoError(t, s.PutIfAbsent(nil, "a", objectstore.BytesBody([]byte("x"))))
	require.Empty(t, s.FencingFault())
	versioned.Store(true)
	require.NoError(t, s.PutIfAbsent(nil, "b", objectstore.BytesBody([]byte("x"))))
	require.Contains(t, s.FencingFault(), "versioning")
}

// A broker that recovers a WAL has listed nothing before, and its predecessor has deleted every earlier blob.
func TestAnAzureListingStartsAtItsKey(t *testing.T) {
	m := newMockBucket()
	for _, key := range []string{"wal/1", "wal/2", "wal/3"} {
		m.put(key, nil, false)
	}
	s := azureAt(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
		assert.Equal(t, "wal/2", r.URL.Query().Get("startFrom"))
		m.serveAzureList(w, r)
	}))
	page, err := objectstore.List(nil, s, "wal/", "wal/2", 10)
	require.NoError(t, err)
	require.Equal(t, []objectstore.Info{{Key: "wal/3"}}, page)
}
