package localcluster

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// resetter reports what passes, and resets its connection at the request "lost".
type resetter struct {
	first Request
	seen  chan string
}

func (r resetter) Request(data []byte) {
	r.seen <- "request " + string(data)
	if string(data) == "lost" {
		r.first.Reset()
	}
}

func (r resetter) Response(data []byte) { r.seen <- "response " + string(data) }

func TestAWatcherSeesBothDirectionsAndCanLoseARequest(t *testing.T) {
	n := NewNet()
	defer n.Close()
	seen := make(chan string, 10)
	n.WatchConnections(func(first Request) Watcher { return resetter{first, seen} })
	server := echo(t)
	c := dial(t, behind(t, func(listen string) error { return n.Proxy(listen, server, Link{Clients, NodeEnd(1)}) }))
	send(t, c, "kept")
	expect(t, c, "kept")
	send(t, c, "lost")
	_, err := c.Read(make([]byte, 1))
	require.ErrorIs(t, err, syscall.ECONNRESET)
	n.Close()
	close(seen)
	var all []string
	for text := range seen {
		all = append(all, text)
	}
	require.Equal(t, []string{"request kept", "response kept", "request lost"}, all)
}
