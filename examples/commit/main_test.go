package main

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

func TestEveryOrderIsShipped(t *testing.T) {
	const orders = 30
	setup := func(t testing.TB, w *weirtest.World) {
		w.CreateTopic("orders", 1)
		client, err := kgo.NewClient(kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext))
		require.NoError(t, err)
		defer client.Close()
		var records []*kgo.Record
		for i := range orders {
			records = append(records, &kgo.Record{Topic: "orders", Value: fmt.Append(nil, "order-", i)})
		}
		require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
	// Twenty seeds keep this example quick. Without Seeds, a test runs 100.
	weirtest.SimulateApp(t, weirtest.App{Seeds: 20, Exact: true, Setup: setup, Run: func(t testing.TB, w *weirtest.World) {
		var shipped sync.Map
		isShipped := func(order string) bool {
			_, ok := shipped.Load(order)
			return ok
		}
		shipper := func(ctx context.Context, m *weirtest.Machine) {
			ship := func(order string) {
				m.Logf("shipped %s", order)
				shipped.Store(order, true)
			}
			require.NoError(t, shipOrders(ctx, ship, kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(m.DialContext)))
		}
		first := w.Start("shipper-1", shipper)
		time.Sleep(time.Duration(w.Rand("crash").Int64N(int64(5 * time.Second))))
		first.Kill()
		w.Start("shipper-2", shipper)

		// The group waits 45 s for the first shipper before it gives the partition to the second.
		deadline := time.Now().Add(3 * time.Minute)
		for i := range orders {
			for !isShipped(fmt.Sprint("order-", i)) {
				if time.Now().After(deadline) {
					t.Fatalf("order-%d was never shipped", i)
				}
				time.Sleep(time.Second)
			}
		}
	}})
}
