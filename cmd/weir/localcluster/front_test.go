package localcluster

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAFrontAnswersAsItsMoodIs(t *testing.T) {
	var puts atomic.Int64
	host := atomic.Pointer[string]{}
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		puts.Add(1)
		host.Store(&r.Host)
		w.Header().Set("ETag", "x")
		_, _ = io.Copy(w, r.Body)
	}))
	defer store.Close()
	f, err := NewFront(strings.TrimPrefix(store.URL, "http://"))
	require.NoError(t, err)
	defer f.Close()
	put := func() (*http.Response, error) {
		req, err := http.NewRequest(http.MethodPut, "http://"+f.Addr()+"/b/k%2F1?x=1", strings.NewReader("bytes"))
		require.NoError(t, err)
		resp, err := http.DefaultTransport.RoundTrip(req)
		if err == nil {
			defer resp.Body.Close()
		}
		return resp, err
	}
	resp, err := put()
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, resp.StatusCode)
	require.Equal(t, "x", resp.Header.Get("ETag"))
	require.Equal(t, f.Addr(), *host.Load(), "what is signed stays")
	require.Zero(t, f.Spoiled())

	f.SetMood(Mood{Throttled: 1})
	resp, err = put()
	require.NoError(t, err)
	require.Equal(t, http.StatusServiceUnavailable, resp.StatusCode)
	require.Equal(t, "1", resp.Header.Get("Retry-After"))
	f.SetMood(Mood{Failing: 1})
	resp, err = put()
	require.NoError(t, err)
	require.Equal(t, http.StatusInternalServerError, resp.StatusCode)
	require.EqualValues(t, 1, puts.Load(), "neither had an effect")

	f.SetMood(Mood{Silent: 1})
	_, err = put()
	require.Error(t, err)
	require.EqualValues(t, 2, puts.Load(), "it had its effect")
	require.EqualValues(t, 3, f.Spoiled())
}
