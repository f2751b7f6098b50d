package userapi

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// slowBrowser notes whether its request holds one of the node's gates whenever bytes travel.
type slowBrowser struct {
	*httptest.ResponseRecorder
	body                 io.Reader
	api                  *API
	readGated, sentGated bool
}

func (b *slowBrowser) Read(p []byte) (int, error) {
	b.readGated = len(b.api.all.reads) > 0
	return b.body.Read(p)
}

func (b *slowBrowser) Write(p []byte) (int, error) {
	b.sentGated = len(b.api.all.reads) > 0
	return b.ResponseRecorder.Write(p)
}

func TestBytesWithoutRoomInTransitStayInsideTheGate(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	b := r.browser()
	b.create("t", 1, nil)
	const chunked = -1
	for _, test := range []struct{ others, length int64 }{{0, 2}, {0, chunked}, {transitBytesMax, 2}} {
		others := test.others
		require.True(t, r.api.transit.take(others))
		slow := &slowBrowser{ResponseRecorder: httptest.NewRecorder(), body: strings.NewReader("{}"), api: r.api}
		req := httptest.NewRequest(http.MethodPost, b.origin+Prefix+"records?topic=t", slow)
		req.RemoteAddr, req.Header, req.ContentLength = b.peer, b.header, test.length
		r.api.ServeHTTP(slow, req)
		require.Equal(t, http.StatusOK, slow.Code, slow.Body)
		require.Equal(t, others > 0, slow.readGated)
		require.Equal(t, others > 0, slow.sentGated)
		r.api.transit.release(others)
		require.Zero(t, r.api.transit.bytes)
	}
}
