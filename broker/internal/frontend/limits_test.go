package frontend

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/internal/clientmem"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

func TestClientsLeaveOpenFilesToTheServer(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		settings, slot := clustersettings.Defaults(), slotOf("[::1]:1", &socket{})
		for _, tc := range []struct{ limit, clients int64 }{{128, 64}, {512, 288}, {1024, 768}, {8192, 7488}} {
			l := connLimits{openFiles: tc.limit}
			l.init(h, clientmem.NewPool(1<<20).Share(clientmem.Connections, 0), 32<<20)
			for range tc.clients {
				require.NoError(t, l.admit(slot, &settings))
			}
			require.ErrorContains(t, l.admit(slot, &settings), "ulimit -n")
			l.release(slot)
			require.NoError(t, l.admit(slot, &settings))
		}
		return nil
	}))
	require.NoError(t, w.Close())
}

func TestConnectionsAreAdmittedByAddressAndMemory(t *testing.T) {
	w := sim.New(sim.Config{Seed: 1})
	require.NoError(t, w.Do(w.Machine("m"), func(h host.Host, _ *host.Scope) error {
		pool, settings := clientmem.NewPool(1<<20), clustersettings.Defaults()
		plain := &socket{protocol: Protocol{ConnBytes: 8 << 10}}
		var l connLimits
		l.init(h, pool.Share(clientmem.Connections, 0), 32<<20)
		first, other := slotOf("[::1]:1", plain), slotOf("[::2]:1", plain)
		settings[clustersettings.ConnectionsPerIP] = 1
		require.NoError(t, l.admit(first, &settings))
		require.ErrorContains(t, l.admit(slotOf("[::1]:2", plain), &settings), "max.connections.per.ip")
		require.NoError(t, l.admit(other, &settings))
		l.release(first)
		l.release(other)
		require.Empty(t, l.byIP)
		require.Zero(t, pool.Used())

		settings = clustersettings.Defaults()
		for range connsAdmittedMin {
			require.NoError(t, l.admit(first, &settings))
		}
		require.ErrorContains(t, l.admit(first, &settings), "--memory")
		require.EqualValues(t, 1<<20/4, pool.Used(), "idle connections leave room for other state")

		var larger connLimits
		larger.init(h, clientmem.NewPool(1<<20).Share(clientmem.Connections, 0), 128<<20)
		for range connsAdmittedMax {
			require.NoError(t, larger.admit(first, &settings))
		}
		require.ErrorContains(t, larger.admit(first, &settings), "--memory")

		pool = clientmem.NewPool(1 << 30)
		var roomy connLimits
		roomy.init(h, pool.Share(clientmem.Connections, 0), 32<<20)
		for range connsAdmittedMin + 1 {
			require.NoError(t, roomy.admit(first, &settings))
		}
		require.EqualValues(t, (connsAdmittedMin+1)*plain.protocol.ConnBytes, pool.Used())
		for range connsAdmittedMin + 1 {
			roomy.release(first)
		}
		require.Zero(t, pool.Used())
		return nil
	}))
	require.NoError(t, w.Close())
}
