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

// fakeConnection is one instance's connection to a database whose rows outlive it.
type fakeConnection struct {
	rows    *sync.Map
	machine *weirtest.Machine
}

// insert drops what a killed instance writes. A real process would not have lived to send it.
func (c fakeConnection) insert(rows []string) error {
	if c.machine.IsKilled() {
		return weirtest.ErrKilled
	}
	c.machine.Logf("stored %v", rows)
	for _, row := range rows {
		c.rows.Store(row, true)
	}
	return nil
}

const events = 40

func produceEvents(t testing.TB, w *weirtest.World) {
	w.CreateTopic("events", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext))
	require.NoError(t, err)
	defer client.Close()
	var records []*kgo.Record
	for i := range events {
		records = append(records, &kgo.Record{Topic: "events", Value: fmt.Append(nil, "event-", i)})
	}
	require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
}

func TestEveryEventIsStored(t *testing.T) {
	run := func(t testing.TB, w *weirtest.World) {
		var rows sync.Map
		sink := w.Start("sink", func(ctx context.Context, m *weirtest.Machine) {
			db := fakeConnection{&rows, m}
			require.NoError(t, copyEvents(ctx, db, kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(m.DialContext)))
		})
		time.Sleep(20 * time.Second)
		w.Heal()

		// The group waits 45 s for a sink that was killed before it gives the partition to its successor.
		time.Sleep(2 * time.Minute)
		sink.Stop()
		for i := range events {
			_, isStored := rows.Load(fmt.Sprint("event-", i))
			require.True(t, isStored, "event-%d was never stored", i)
		}
	}
	// Twenty seeds keep this example quick. Without Seeds, a test runs 100.
	weirtest.SimulateApp(t, weirtest.App{
		Seeds: 20, Setup: produceEvents, Run: run, InstanceFaults: weirtest.Kills, Exact: true,
	})
}
