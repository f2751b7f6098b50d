package fault_test

import (
	"log/slog"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/filestore"
)

func idleInjector(t *testing.T, plan string) (*oshost.Host, *fault.Injector) {
	t.Helper()
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil); h.Wait() })
	steps, err := fault.Parse(plan)
	require.NoError(t, err)
	i, err := fault.NewIdleInjector(h, steps, "weir")
	require.NoError(t, err)
	return h, i
}

func fileStore(t *testing.T, h host.Host) objectstore.Store {
	t.Helper()
	vol, err := h.Disk().Volume(nil, "bucket")
	require.NoError(t, err)
	s, err := filestore.New(h, vol, "", "bucket")
	require.NoError(t, err)
	return s
}

func TestEachStoreCallOfANodeIsOneOpportunity(t *testing.T) {
	for name, store := range map[string]func(*testing.T, *fault.Injector) objectstore.Store{
		"embedded": func(*testing.T, *fault.Injector) objectstore.Store { return nil },
		"given":    func(t *testing.T, i *fault.Injector) objectstore.Store { return fileStore(t, i.Host()) },
		"wrapped":  func(t *testing.T, i *fault.Injector) objectstore.Store { return i.Store(fileStore(t, i.Host())) },
	} {
		t.Run(name, func(t *testing.T) {
			// A store that is wrapped twice would fire both steps in one call.
			_, i := idleInjector(t, "0s #1 store O5.partial-list\n0s #2 store O5.partial-list")
			sc, end := i.NewRoot()
			defer end(host.ErrCancelled)
			cfg := node.Default(8 << 20)
			cfg.Listen, cfg.SlabBytes, cfg.WALCapacity, cfg.MetaBytes = "127.0.0.1:0", 256<<10, 2<<20, 1<<20
			cfg.Store = store(t, i)
			n, err := node.Start(sc, i.Host(), cfg)
			require.NoError(t, err)
			require.NoError(t, n.Stop(sc)) // so that no background call competes with the test's

			i.Begin(0)
			for _, key := range []string{"test/a", "test/b"} {
				require.NoError(t, n.Store().Put(sc, key, objectstore.BytesBody([]byte("x"))))
			}
			_, err = objectstore.List(sc, n.Store(), "test/", "", 10)
			require.NoError(t, err)
			require.Equal(t, []fault.Count{{Kind: fault.PartialList, Fired: 1}}, i.Fired())
		})
	}
}

func TestAnIdleInjectorCountsFromBegin(t *testing.T) {
	h, i := idleInjector(t, "0s store O7.outage for=1m\n1h #2 store O1.throttle")
	store := i.Store(fileStore(t, h))
	put := func() error { return store.Put(h.Root(), "k", objectstore.BytesBody([]byte("x"))) }
	require.NoError(t, put())
	i.Begin(time.Hour)
	require.NoError(t, put())
	require.ErrorIs(t, put(), fault.ErrUnavailable)
}

func TestNewRootWorksOnNestedInjectors(t *testing.T) {
	_, below := idleInjector(t, "")
	i, err := fault.NewInjector(below.Host(), nil, "weir")
	require.NoError(t, err)
	sc, end := i.NewRoot()
	done := sc.Done()
	end(host.ErrCancelled)
	<-done
	require.ErrorIs(t, sc.Err(), host.ErrCancelled)
}
