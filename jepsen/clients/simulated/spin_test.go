//go:build simulated

package simulated

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"

	"github.com/weirmq/weir/weirtest"
)

// A commit of kafka-go spins in Conn.waitResponse while the response to a heartbeat is ahead of its own.
func TestKafkaGoCommitsBesideItsHeartbeats(t *testing.T) {
	const messages = 600
	setup := func(t testing.TB, w *weirtest.World) {
		w.CreateTopic(ordersTopic, 1)
		writer := &kafkago.Writer{
			Addr: kafkago.TCP(w.Addrs()...), Topic: ordersTopic, Transport: &kafkago.Transport{Dial: w.DialContext},
			RequiredAcks: kafkago.RequireAll,
		}
		must(t, writer.WriteMessages(t.Context(), make([]kafkago.Message, messages)...))
		must(t, writer.Close())
	}
	weirtest.SimulateApp(t, weirtest.App{Seeds: 20, Exact: true, Setup: setup, Run: func(t testing.TB, w *weirtest.World) {
		reader := kafkago.NewReader(kafkago.ReaderConfig{
			Brokers: w.Addrs(), GroupID: groupName, Topic: ordersTopic, Dialer: &kafkago.Dialer{DialFunc: w.DialContext},
		})
		defer func() { _ = reader.Close() }() // it has only read
		for seen := map[int64]bool{}; len(seen) < messages; {
			message, err := reader.FetchMessage(t.Context())
			if err == nil {
				seen[message.Offset] = true
				err = reader.CommitMessages(t.Context(), message)
			}
			if err != nil {
				w.Logf("failed to consume: %v", err)
			}
		}
	}})
}

// spinLoops wait for a second, without ever blocking.
var spinLoops = map[string]func(){
	"mutex": func() {
		var mu sync.Mutex
		isDone := false
		time.AfterFunc(time.Second, func() {
			mu.Lock()
			defer mu.Unlock()
			isDone = true
		})
		for hasSeen := false; !hasSeen; mu.Unlock() {
			mu.Lock()
			hasSeen = isDone
		}
	},
	"atomic": func() {
		var isDone atomic.Bool
		time.AfterFunc(time.Second, func() { isDone.Store(true) })
		spinUntil(isDone.Load)
	},
	"context": func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		spinUntil(func() bool { return ctx.Err() != nil })
	},
	"select": func() {
		timer := time.After(time.Second)
		spinUntil(func() bool {
			select {
			case <-timer:
				return true
			default:
				return false
			}
		})
	},
	"clock": func() {
		began := time.Now()
		spinUntil(func() bool { return time.Since(began) >= time.Second })
	},
	"Gosched": func() {
		done := make(chan struct{}, 1)
		time.AfterFunc(time.Second, func() { done <- struct{}{} })
		for len(done) == 0 {
			runtime.Gosched()
		}
	},
}

func spinUntil(isDone func() bool) {
	for {
		if isDone() {
			return
		}
	}
}

func TestALoopThatPollsLetsVirtualTimeAdvance(t *testing.T) {
	app := weirtest.App{Exact: true, Seeds: 1, Without: weirtest.AllFaults}
	app.Run = func(t testing.TB, w *weirtest.World) {
		produceOrders(t, member{Machine: w.Machine, brokers: w.Addrs()})
		for name, spin := range spinLoops {
			began := time.Now()
			spin()
			if took := time.Since(began); took < time.Second || took > time.Second+10*time.Millisecond {
				t.Errorf("the loop %q has taken %v of virtual time to wait for a second", name, took)
			}
		}
	}
	app.Setup = func(_ testing.TB, w *weirtest.World) { w.CreateTopic(ordersTopic, 1) }
	weirtest.SimulateApp(t, app)
}
