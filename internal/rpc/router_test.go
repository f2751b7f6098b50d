package rpc_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
	"github.com/weirmq/weir/sim"
)

// meshNames are the machines of a mesh, by node ID. Those that begin with r relay.
var meshNames = []string{"a", "b", "r1", "r2"}

// mesh is four nodes with routers. Tests call b from a.
type mesh struct {
	t       *testing.T
	w       *sim.World
	seen    *served // by b
	routers map[string]*rpc.Router
	servers map[string]*rpc.Server
	pool    *rpc.Pool // of a
}

// newMesh lets shape change the configuration of each node's router and server.
func newMesh(t *testing.T, shape func(*rpc.RouterConfig, *rpc.ServerConfig)) *mesh {
	m := &mesh{
		t: t, w: sim.New(sim.Config{Seed: 1}), seen: newServed(),
		routers: map[string]*rpc.Router{}, servers: map[string]*rpc.Server{},
	}
	t.Cleanup(func() { require.NoError(t, m.w.Close()) })
	for id, name := range meshNames {
		m.w.Machine(name).Boot(func(h host.Host, sc *host.Scope) {
			self := rpc.Identity{Cluster: cluster, Node: int32(id)}
			relays := slices.DeleteFunc([]string{"r1:7", "r2:7"}, func(addr string) bool { return addr == name+":7" })
			routing := rpc.RouterConfig{
				Identity: self, Relays: func() []string { return relays }, Member: func(string) bool { return true },
			}
			serving := rpc.ServerConfig{Identity: self, Listen: ":7"}
			if shape != nil {
				shape(&routing, &serving)
			}
			m.routers[name] = rpc.NewRouter(sc, h, routing)
			if strings.HasPrefix(name, "r") && routing.Member != nil {
				serving.Router = m.routers[name]
			}
			m.servers[name] = rpc.NewServer(h, serving)
			register(h, m.servers[name], m.seen)
			assert.NoError(t, m.servers[name].Start(sc))
			if name == "a" {
				m.pool = rpc.NewPool(sc, h, rpc.PoolConfig{Identity: self, Router: m.routers[name]})
			}
			_ = h.Sleep(sc, 1000*time.Hour)
		})
	}
	m.pass(time.Millisecond)
	return m
}

func (m *mesh) pass(d time.Duration) { require.NoError(m.t, m.w.RunUntil(m.w.Now().Add(d))) }

// cut takes directions of links, such as "a>b".
func (m *mesh) cut(links ...string) {
	for _, l := range links {
		from, to, _ := strings.Cut(l, ">")
		m.w.Block(from, to)
	}
}

// reaches reports whether a, which retries as its users do, gets an echo from b in time.
func (m *mesh) reaches(method rpc.Method, request []byte, within time.Duration) (ok bool) {
	require.NoError(m.t, m.w.Do(m.w.Machine("a"), func(h host.Host, sc *host.Scope) error {
		sc, cancel := sc.Child(h.Now().Add(within))
		defer cancel()
		for !ok && h.Sleep(sc, 50*time.Millisecond) == nil {
			response, err := m.pool.Call(sc, addr, method, slices.Clone(request), within)
			ok = err == nil && assert.True(m.t, slices.Equal(request, response))
		}
		return nil
	}))
	return ok
}

func TestCallsGetRoundFailedLinks(t *testing.T) {
	large := slices.Repeat([]byte("0123456789abcde"), 1<<19) // it blocks the link's writer
	for _, tc := range []struct {
		name    string
		cuts    []string
		method  rpc.Method
		request []byte
		within  time.Duration
		relay   int32
	}{
		{"requests are lost", []string{"a>b", "a>r2"}, echo, []byte("x"), 3 * time.Second, 2},
		{"responses are lost", []string{"b>a", "r1>b"}, echo, []byte("x"), 3 * time.Second, 3},
		{"in the middle of a write", []string{"a>b", "b>a", "a>r2"}, echoAll, large, 4 * time.Second, 2},
		{"two relays", []string{"a>b", "a>r2", "r1>b"}, echo, []byte("x"), 8 * time.Second, 2},
	} {
		t.Run(tc.name, func(t *testing.T) {
			m := newMesh(t, nil)
			require.True(t, m.reaches(tc.method, tc.request, time.Second))
			require.Empty(t, m.routers["a"].Failures())
			m.cut(tc.cuts...)
			require.True(t, m.reaches(tc.method, tc.request, tc.within))
			require.EqualValues(t, 0, m.seen.peers[len(m.seen.peers)-1].Node, "b sees the dialler, not the relay")

			lost := m.pool.Stats().Lost
			m.pass(time.Minute)
			require.True(t, m.reaches(tc.method, tc.request, time.Second))
			require.Equal(t, lost, m.pool.Stats().Lost, "the tunnel stays")
			failures := m.routers["a"].Failures()
			require.Len(t, failures, 1)
			require.Equal(t, []int32{1, tc.relay}, []int32{failures[0].Node, failures[0].RelayNode})

			m.w.Heal()
			m.pass(4 * time.Second)
			require.Empty(t, m.routers["a"].Failures())
			require.True(t, m.reaches(tc.method, tc.request, time.Second))
			require.NotContains(t, m.w.Tasks(), "rpc.relay")
		})
	}
}

func TestAnotherRelayTakesOver(t *testing.T) {
	for name, fail := range map[string]func(m *mesh, relay string){
		"the relay hangs":          func(m *mesh, relay string) { m.w.Machine(relay).Pause(time.Hour) },
		"the relay loses the peer": func(m *mesh, relay string) { m.cut(relay+">b", "r1>r2") },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, nil)
			m.cut("a>b")
			require.True(t, m.reaches(echo, nil, 4*time.Second))
			m.pass(10 * time.Second) // until the relay is trusted
			first := m.routers["a"].Failures()[0].RelayNode
			fail(m, meshNames[first])
			require.True(t, m.reaches(echo, nil, 9*time.Second))
			require.NotEqual(t, first, m.routers["a"].Failures()[0].RelayNode)
		})
	}
}

func TestAFullRelayKeepsItsTunnels(t *testing.T) {
	m := newMesh(t, func(_ *rpc.RouterConfig, s *rpc.ServerConfig) { s.Connections = 8 }) // two tunnels
	m.cut("a>b", "a>r2")
	require.True(t, m.reaches(echo, nil, 4*time.Second))
	require.True(t, m.reaches(echoAll, nil, time.Second))
	lost := m.pool.Stats().Lost
	m.pass(time.Minute)
	require.Equal(t, lost, m.pool.Stats().Lost)
}

func TestASlowPeerKeepsItsConnection(t *testing.T) {
	m := newMesh(t, nil)
	require.True(t, m.reaches(echo, nil, time.Second))
	m.w.Machine("b").Pause(2500 * time.Millisecond)
	require.True(t, m.reaches(echo, nil, 3*time.Second))
	m.pass(5 * time.Second)
	require.Zero(t, m.pool.Stats().Lost)
	require.Empty(t, m.routers["a"].Failures())
}

func TestNobodyProbesADeadPeerForEver(t *testing.T) {
	m := newMesh(t, nil)
	m.w.Machine("b").Kill()
	require.False(t, m.reaches(echo, nil, 10*time.Second))
	failures := m.routers["a"].Failures()
	require.Len(t, failures, 1)
	require.Empty(t, failures[0].Relay)
	m.pass(2 * time.Minute)
	require.NotContains(t, m.w.Tasks(), "rpc.route")
}

func TestARelayRefusesTunnels(t *testing.T) {
	for name, shape := range map[string]func(*rpc.RouterConfig, *rpc.ServerConfig){
		"to strangers": func(r *rpc.RouterConfig, _ *rpc.ServerConfig) {
			r.Member = func(string) bool { return false }
		},
		"beyond its share":     func(_ *rpc.RouterConfig, s *rpc.ServerConfig) { s.Connections = 3 },
		"as older releases do": func(r *rpc.RouterConfig, _ *rpc.ServerConfig) { r.Member = nil },
	} {
		t.Run(name, func(t *testing.T) {
			m := newMesh(t, shape)
			m.cut("a>b")
			require.False(t, m.reaches(echo, nil, 10*time.Second))
			require.Zero(t, m.servers["b"].Stats().Accepted)
		})
	}
}

func TestARelayStopsWithOpenTunnels(t *testing.T) {
	m := newMesh(t, nil)
	m.cut("a>b", "a>r2")
	require.True(t, m.reaches(echo, nil, 4*time.Second))
	require.NoError(t, m.w.Do(m.w.Machine("r1"), func(h host.Host, sc *host.Scope) error {
		sc, cancel := sc.Child(h.Now().Add(2 * time.Second))
		defer cancel()
		return m.servers["r1"].Stop(sc, 0)
	}))
	require.NotContains(t, m.w.Tasks(), "rpc.relay")
}

func TestAbandonEndsCallsToASilentPeer(t *testing.T) {
	for connected, want := range map[bool]error{true: rpc.ErrUnknown, false: rpc.ErrUnreachable} {
		m := newMesh(t, nil)
		require.True(t, !connected || m.reaches(echoAll, nil, time.Second))
		m.cut("a>b", "r1>b", "r2>b")
		var err error
		h := m.w.Machine("a").Host()
		h.Go(nil, "test.call", func(sc *host.Scope) { _, err = m.pool.Call(sc, addr, echoAll, nil, time.Minute) })
		m.pass(time.Second)
		require.NoError(t, err)
		h.Go(nil, "test.abandon", func(*host.Scope) { m.pool.Abandon(addr) })
		m.pass(time.Millisecond)
		require.ErrorIs(t, err, want)
	}
}
