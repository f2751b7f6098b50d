package oshost_test

import (
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
)

// Without the lingering close, the unread request makes the kernel reset the connection.
func TestAClientThatStillSendsGetsItsLastResponses(t *testing.T) {
	h := newHost(t, t.TempDir())
	listener, err := h.Network().Listen("127.0.0.1:0")
	require.NoError(t, err)
	client, err := net.Dial("tcp", listener.Addr())
	require.NoError(t, err)
	server, err := listener.Accept(h.Root())
	require.NoError(t, err)

	_, err = client.Write([]byte("two requests"))
	require.NoError(t, err)
	_, err = server.Read(make([]byte, 1))
	require.NoError(t, err)
	for range host.OrderlyAfter {
		_, err = server.Write([]byte("ack "))
		require.NoError(t, err)
	}
	require.NoError(t, server.Close())
	_, err = server.Read(make([]byte, 1))
	require.ErrorIs(t, err, host.ErrClosed)

	got, err := io.ReadAll(client)
	require.NoError(t, err)
	require.Equal(t, "ack ack ", string(got))
	require.NoError(t, client.Close())
	h.AwaitClosedConnections()
}
