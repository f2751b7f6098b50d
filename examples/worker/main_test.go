package main

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/weirtest"
)

func TestEveryJobHasAResult(t *testing.T) {
	unfinished := map[string]bool{}
	setup := func(t testing.TB, w *weirtest.World) {
		channel := connect(t, w)
		for i := range 20 {
			job := fmt.Sprint("job-", i)
			require.NoError(t, publish(t.Context(), channel, "jobs", []byte(job)))
			unfinished[job] = true
		}
	}
	// Twenty seeds keep this example quick. Without Seeds, a test runs 100.
	weirtest.SimulateApp(t, weirtest.App{Seeds: 20, Setup: setup, Run: func(t testing.TB, w *weirtest.World) {
		w.Start("worker", func(ctx context.Context, m *weirtest.Machine) { work(ctx, urlOf(w), m.Dial) })
		time.Sleep(20 * time.Second)
		w.Heal()

		results, err := connect(t, w).Consume("results", "test", true, false, false, false, nil)
		require.NoError(t, err)
		for deadline := time.After(time.Minute); len(unfinished) > 0; {
			select {
			case result, isOpen := <-results:
				require.True(t, isOpen, "the connection has ended")
				delete(unfinished, string(result.Body))
			case <-deadline:
				t.Fatalf("these jobs have no result: %v", slices.Sorted(maps.Keys(unfinished)))
			}
		}
	}})
}

func urlOf(w *weirtest.World) string { return "amqp://" + w.ProtocolAddrs(weirtest.AMQP)[0] }

func connect(t testing.TB, w *weirtest.World) *amqp.Channel {
	conn, err := amqp.DialConfig(urlOf(w), amqp.Config{Dial: w.Dial})
	require.NoError(t, err)
	channel, err := openChannel(conn)
	require.NoError(t, err)
	return channel
}
