package rpc

import (
	"crypto/tls"
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

func TestARelayNeitherAddsNorRemovesTLS(t *testing.T) {
	machine, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { machine.Close(nil) })
	credentials, err := tlsnet.Load(tlstest.NewCA(t, "ca").Issue("node"), machine.Log())
	require.NoError(t, err)

	modes := []string{"accept", "prefer", "require"} // of --cluster-tls-mode
	self, servers := Identity{Cluster: Cluster{1}}, map[string]*Server{}
	for _, mode := range modes {
		h := host.WithNetwork(machine, tlsnet.Network{
			Host: machine, Client: credentials.PeerConfig(""), DialPlaintext: mode == "accept",
			Server: tlsnet.ListenerConfig{
				TLS: credentials.ServerConfig(tls.RequireAndVerifyClientCert), AllowPlaintext: mode != "require",
			},
		})
		router := NewRouter(machine.Root(), h, RouterConfig{Identity: self, Member: func(string) bool { return true }})
		servers[mode] = NewServer(h, ServerConfig{Identity: self, Listen: "127.0.0.1:0", Router: router})
		require.NoError(t, servers[mode].Start(machine.Root()))
		t.Cleanup(func() { require.NoError(t, servers[mode].Stop(machine.Root(), machine.Now())) })
	}

	sc, cancel := machine.Root().Child(machine.Now().Add(time.Minute))
	defer cancel()
	reach := func(from, relay, to string) error {
		p := path{addr: servers[to].Addr(), relay: servers[relay].Addr(), hops: 1}
		_, err := servers[from].cfg.Router.handshake(sc, p)
		return err
	}
	require.Error(t, reach("accept", "prefer", "require"), "the relay has lent its certificate")
	require.Zero(t, servers["require"].Stats().Accepted)
	require.NoError(t, reach("accept", "prefer", "accept"))
	require.NoError(t, reach("prefer", "accept", "require"), "the second hop must have TLS too")
}
