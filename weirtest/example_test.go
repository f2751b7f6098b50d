package weirtest_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/weirtest"
)

// The function that each example passes to runAsTest is the body of a test.
func ExampleStart() {
	runAsTest(func(t testing.TB) {
		c := weirtest.Start(t)
		c.CreateTopic("greetings", 1)

		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumeTopics("greetings"))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		record := &kgo.Record{Topic: "greetings", Value: []byte("hello")}
		if err := client.ProduceSync(t.Context(), record).FirstErr(); err != nil {
			t.Fatal(err)
		}
		for _, r := range client.PollFetches(t.Context()).Records() {
			fmt.Println(r.Offset, string(r.Value))
		}
	})
	// Output: 0 hello
}

func ExampleCluster_Notice() {
	runAsTest(func(t testing.TB) {
		c := weirtest.Start(t, weirtest.WithBrokers(2))
		c.CreateTopic("orders", 1)

		c.Move("orders", 0, 2)
		fmt.Println("leader:", c.Leader("orders", 0))
		c.Notice(2)
		fmt.Println("leader after the notice:", c.Leader("orders", 0))
	})
	// Output:
	// leader: 2
	// leader after the notice: 1
}

// The WAL acknowledges records while the object store is down.
func ExampleWithFaults() {
	runAsTest(func(t testing.TB) {
		c := weirtest.Start(t, weirtest.WithFaults("0s store O7.outage for=1h"))
		c.CreateTopic("orders", 1)

		client, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.DefaultProduceTopic("orders"))
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		fmt.Println("produce error:", client.ProduceSync(t.Context(), kgo.StringRecord("a")).FirstErr())
		c.WaitForFaults() // the broker calls the store in the background
	})
	// Output: produce error: <nil>
}

func ExampleSimulate() {
	runAsTest(func(t testing.TB) {
		weirtest.Simulate(t, weirtest.Scenario{Brokers: 3, Seeds: 2, Run: func(s *weirtest.Sim) {
			s.Inject("0s store O7.outage for=5s")
			acked := s.Produce(0, 100) // only in the leader's WAL
			s.Wait(time.Second)
			s.Kill(s.Leader(0))
			if read := s.Consume(0); !slices.Equal(read, acked) {
				t.Errorf("read %d records, want %d", len(read), len(acked))
			}
		}})
		fmt.Println("every acknowledged record survived")
	})
	// Output: every acknowledged record survived
}
