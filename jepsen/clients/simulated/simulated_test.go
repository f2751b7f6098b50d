//go:build simulated

package simulated

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/weirtest"
)

const (
	producers = 2
	// messages is how many of each producer must be confirmed, with pace between two.
	messages = 40
	pace     = 20 * time.Millisecond
	// retryPause is between two attempts to connect.
	retryPause = 500 * time.Millisecond
	// seeds is fewer than the default, because there are many libraries and settings to run.
	seeds = 20
)

// onBothWALs runs an App with the object WAL and with volumes.
func onBothWALs(t *testing.T, app weirtest.App) {
	for _, kind := range []string{"object", "volume"} {
		t.Run(kind, func(t *testing.T) {
			app.VolumeWAL = kind == "volume"
			app.Seeds = seeds
			weirtest.SimulateApp(t, app)
		})
	}
}

// now is the time of the histories.
func now() int64 { return time.Now().UnixNano() }

func outcomeOf(err error) check.Outcome {
	if err != nil {
		return check.Unknown
	}
	return check.OK
}

func encode(v check.Value) string { return strconv.FormatUint(uint64(v), 10) }

func decode(t testing.TB, body string) check.Value {
	v, err := strconv.ParseUint(body, 10, 64)
	if err != nil {
		t.Fatalf("a consumer got %q, which no producer has sent", body)
	}
	return check.Value(v)
}

// runProducers calls each producer's function in an instance of its own, and waits for them all.
func runProducers(w *weirtest.World, produce func(ctx context.Context, m *weirtest.Machine, id int32)) {
	done := make(chan struct{})
	for id := int32(1); id <= producers; id++ {
		w.Start("producer-"+strconv.Itoa(int(id)), func(ctx context.Context, m *weirtest.Machine) {
			produce(ctx, m, id)
			done <- struct{}{}
		})
	}
	for range producers {
		<-done
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
