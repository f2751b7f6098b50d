package storehttp_test

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// stubDNS replaces the process's resolver by a loopback server that maps every name to 127.0.0.1 until it is muted.
func stubDNS(t *testing.T) (mute *atomic.Bool, ignored *atomic.Int64) {
	server, err := net.ListenPacket("udp", "127.0.0.1:0")
	require.NoError(t, err)
	mute, ignored = new(atomic.Bool), new(atomic.Int64)
	go func() {
		const header, typeA = 12, 1
		for query := make([]byte, 1500); ; {
			n, from, err := server.ReadFrom(query)
			if err != nil {
				return
			}
			if mute.Load() {
				ignored.Add(1)
				continue
			}
			end := header + bytes.IndexByte(query[header:n], 0) + 5
			response := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[header:end]...)
			if query[end-3] == typeA {
				response[7] = 1
				response = append(response, 0xc0, header, 0, typeA, 0, 1, 0, 0, 0, 1, 0, 4, 127, 0, 0, 1)
			}
			_, _ = server.WriteTo(response, from)
		}
	}()
	// The stub stays for the rest of the process, because the cache retries in the background.
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("udp", server.LocalAddr().String())
	}}
	return mute, ignored
}

func TestTransportConnectsDuringADNSOutage(t *testing.T) {
	mute, ignored := stubDNS(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Connection", "close")
	}))
	defer server.Close()
	transport, err := storehttp.NewTransport(objectstore.HTTPConfig{})
	require.NoError(t, err)
	transport.Proxy = nil
	get := func() {
		url := strings.Replace(server.URL, "127.0.0.1", "store.test.", 1)
		response, err := (&http.Client{Transport: transport}).Get(url)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
	}
	get()
	mute.Store(true)
	for ignored.Load() == 0 { // until the first answer is no longer current
		time.Sleep(200 * time.Millisecond)
		get()
	}
	get()
}
