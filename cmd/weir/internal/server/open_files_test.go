package server

import (
	"net"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTLSListenersShareTheirDescriptorsAndMemory(t *testing.T) {
	plain, secure := listenerSpec{protocol: protocolPlaintext}, listenerSpec{protocol: protocolSSL}
	for _, tc := range []struct {
		openFiles, memory int64
		specs             []listenerSpec
		want              int
	}{
		{4096, 1 << 30, []listenerSpec{plain, secure}, 128},
		{4096, 1 << 30, []listenerSpec{secure, secure}, 64},
		{40, 1 << 30, []listenerSpec{secure, secure}, 1},
		{1 << 20, 256 << 20, []listenerSpec{secure, secure}, 128},
		{1 << 20, 256 << 20, slices.Repeat([]listenerSpec{secure}, 8), 64},
		{0, 1 << 30, []listenerSpec{secure}, 1024},
	} {
		require.Equal(t, tc.want, handshakesMax(tc.openFiles, tc.memory, tc.specs), "%+v", tc)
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
	idle := newHTTPConns(2 * uncountedShare)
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

func TestPausedHTTPRequestsAreBounded(t *testing.T) {
	for _, openFiles := range []int64{0, 1 << 20} {
		conns := newHTTPConns(openFiles)
		var idle closeRecorder
		conns.track(&idle, http.StateIdle)
		paused := make([]closeRecorder, httpConnsMax+2)
		for i := range paused {
			conns.track(&paused[i], http.StateNew)
			conns.track(&paused[i], http.StateActive)
		}
		for i := range paused {
			require.Equal(t, i < 2, paused[i].closed, "connection %d", i)
		}
		require.False(t, idle.closed)
	}
}
