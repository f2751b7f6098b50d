package listgossip

import (
	"encoding/base64"
	"log/slog"
	"net"
	"testing"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/gossip"
)

func TestPeekListsMembersWithoutJoining(t *testing.T) {
	for _, key := range []string{"", testKey} {
		a, log := start(t, Config{Self: gossip.Self{Node: 1, Cluster: "a:1"}, Key: key, Label: "cluster"})
		b, _ := start(t, Config{Self: gossip.Self{Node: 2, Cluster: "b:1"}, Key: key, Label: "cluster"})
		a.Join([]string{b.Addr()})
		for version := uint64(0); len(a.Members().Members) < 2; {
			var err error
			version, err = a.Wait(a.sc, version, a.h.Now().Add(patience))
			require.NoError(t, err)
		}
		reports, err := Peek(t.Context(), a.Addr(), key)
		require.NoError(t, err)
		require.Len(t, reports, 2)
		require.ElementsMatch(t, []string{"a:1", "b:1"}, []string{reports[0].Cluster, reports[1].Cluster})
		require.Equal(t, 2, a.list.NumMembers())
		log.mu.Lock()
		require.Zero(t, log.count(slog.LevelWarn, "ignoring"))
		log.mu.Unlock()
	}
}

func TestPeekNeedsTheKey(t *testing.T) {
	other := base64.StdEncoding.EncodeToString([]byte("another key here"))
	for _, keys := range [][2]string{{testKey, other}, {testKey, ""}, {"", testKey}} {
		a, _ := start(t, Config{Key: keys[0], Label: "cluster"})
		reports, err := Peek(t.Context(), a.Addr(), keys[1])
		require.ErrorContains(t, err, "the gossip key differs")
		require.Empty(t, reports)
	}
}

func TestPeekAtAnOlderRelease(t *testing.T) {
	h := newHost(t, slog.DiscardHandler)
	defer h.Close(nil)
	cfg := Config{Listen: "127.0.0.1:0", Label: "cluster", Pace: testPace}
	c, err := cfg.library("old", &lines{h: h})
	require.NoError(t, err)
	old, err := memberlist.Create(c) // with the library's own transport
	require.NoError(t, err)
	defer func() { require.NoError(t, old.Shutdown()) }()
	_, err = Peek(t.Context(), old.LocalNode().Address(), "")
	require.ErrorContains(t, err, "older release")
}

func TestAdvertisedPortZeroIsTheListeningPort(t *testing.T) {
	a, _ := start(t, Config{Advertise: "127.0.0.1:0"})
	conn, err := net.Dial("tcp", a.Addr())
	require.NoError(t, err)
	require.NoError(t, conn.Close())
}

func TestQuietMemberLimitsWarnings(t *testing.T) {
	log := newRecord()
	h := newHost(t, log)
	defer h.Close(nil)
	l := &lines{h: h, quiet: true}
	for range 3 {
		_, err := l.Write([]byte("[WARN] memberlist: UDP probes failed"))
		require.NoError(t, err)
	}
	require.Equal(t, 1, log.count(slog.LevelWarn, "UDP"))
	require.Equal(t, 2, log.count(slog.LevelDebug, "UDP"))
}
