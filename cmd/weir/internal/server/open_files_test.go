package server

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTLSListenersShareTheirDescriptors(t *testing.T) {
	plain, secure := listenerSpec{protocol: protocolPlaintext}, listenerSpec{protocol: protocolSSL}
	for _, tc := range []struct {
		openFiles int64
		specs     []listenerSpec
		want      int
	}{
		{4096, []listenerSpec{plain, secure}, 128},
		{4096, []listenerSpec{secure, secure}, 64},
		{40, []listenerSpec{secure, secure}, 1},
		{4096, []listenerSpec{plain}, 0},
		{0, []listenerSpec{secure}, 0},
	} {
		require.Equal(t, tc.want, handshakeFiles(tc.openFiles, tc.specs), "%+v", tc)
	}
}

type closeRecorder struct {
	net.Conn
	closed bool
}

func (c *closeRecorder) Close() error {
	c.closed = true
	return nil
}

func TestTheOldestIdleHTTPConnectionMakesRoom(t *testing.T) {
	idle := newIdleConns(2 * uncountedShare)
	var busy, oldest, newer, probe closeRecorder
	idle.track(&busy, http.StateNew)
	idle.track(&busy, http.StateActive)
	idle.track(&oldest, http.StateIdle)
	idle.track(&newer, http.StateNew)
	require.False(t, oldest.closed)
	idle.track(&probe, http.StateNew)
	require.True(t, oldest.closed)
	require.False(t, busy.closed || newer.closed || probe.closed)
}
