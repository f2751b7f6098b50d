package main

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

func TestEachOrderIsChargedOnce(t *testing.T) {
	// Twenty seeds keep this example quick. Without Seeds, a test runs 100.
	weirtest.SimulateApp(t, weirtest.App{Seeds: 20, Run: func(t testing.TB, w *weirtest.World) {
		brokers, dialer := kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext)
		orders := strings.Fields("a b c d e f g h i j k l m n o p q r s t u v w x y z")
		require.NoError(t, charge(t.Context(), orders, brokers, dialer))

		w.Heal()
		reader, err := kgo.NewClient(brokers, dialer, kgo.ConsumeTopics("charges"))
		require.NoError(t, err)
		defer reader.Close()
		var charges []string
		for len(charges) < len(orders) {
			reader.PollFetches(t.Context()).EachRecord(func(r *kgo.Record) { charges = append(charges, string(r.Value)) })
		}
		require.Equal(t, strings.Join(orders, " "), strings.Join(charges, " "))
	}})
}
