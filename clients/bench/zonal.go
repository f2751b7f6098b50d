package main

import (
	"context"
	"fmt"

	"github.com/weirmq/weir/clients/internal/stock"
	"github.com/weirmq/weir/internal/harness/loadgen"
	"github.com/weirmq/weir/internal/harness/mems3"
	"github.com/weirmq/weir/internal/harness/omb"
	"github.com/weirmq/weir/internal/harness/rig"
)

// zonalTargets are the rows of a server that has three zonal stores in front of its bucket.
func (t *targetsTable) zonalTargets() []target {
	// A cluster of three brokers that takes 5 MB/s has three budgets, so one server with one budget takes a third.
	const third = "Zonal stores, a third of 5 MB/s from "
	keyed := t.stockLoad(stock.Librdkafka, stock.Topic{Partitions: 64, Keyed: true, Size: 100}, 16_667)
	franz := omb.TunedLoad{Size: 1000, Partitions: 16, Producers: 8, Rate: loadgen.FixedRate(1667)}
	franz.Rate.Random = true
	steady := tuned(franz, t.window)
	budget25 := []string{"--wal-budget", "25"}
	sync := "Zonal stores, " + omb.Synchronous().Name
	return []target{
		{"zonal-sparse", "Zonal stores, 3 random messages a second", t.zonalSparse(false)},
		{"zonal-dead", "The same with the preferred store dead", t.zonalSparse(true)},
		{"zonal-keyed", third + "librdkafka", t.zonalLatency(keyed)},
		{"zonal-keyed-25", third + "librdkafka, budget of 25", t.zonalLatency(keyed, budget25...)},
		{"zonal-steady", third + "franz-go", t.zonalLatency(steady)},
		{"zonal-steady-25", third + "franz-go, budget of 25", t.zonalLatency(steady, budget25...)},
		{"zonal-sync", sync, t.zonalSynchronous()},
		{"zonal-sync-no-budget", sync + ", no budget", t.zonalSynchronous("--wal-budget", "none")},
	}
}

// measureZonal is measureLoad on a server with zonal stores.
func (t *targetsTable) measureZonal(
	ctx context.Context, label string, prepare load, flags ...string,
) (rig.Measurement, error) {
	spec := t.spec(t.store, flags...)
	spec.Zonal = mems3.Zonal()
	return t.measureOn(ctx, spec, label, prepare)
}

// zonalSparse runs for five windows, so that there are more than a hundred messages for the p99. The dead store stops
// responding, without closing a connection, when the warm-up begins.
func (t *targetsTable) zonalSparse(oneDead bool) func(context.Context, string) (outcome, error) {
	l := omb.TunedLoad{Size: 100, Partitions: 1, Producers: 1, Rate: loadgen.FixedRate(3)}
	l.Rate.Random = true
	prepare := func(s *rig.Server) (loadgen.Plan, loadgen.Driver, error) {
		if oneDead {
			s.Zonal[0].Hang()
		}
		return tuned(l, 5*t.window)(s)
	}
	return func(ctx context.Context, label string) (outcome, error) {
		m, err := t.measureZonal(ctx, label, prepare)
		text := fmt.Sprintf("p99 %s ms, of %d messages", loadgen.Number(m.Publish.P99), m.Publish.Count)
		return outcome(text), err
	}
}

func (t *targetsTable) zonalLatency(l load, flags ...string) func(context.Context, string) (outcome, error) {
	return func(ctx context.Context, label string) (outcome, error) {
		m, err := t.measureZonal(ctx, label, l, flags...)
		return p99Of(m), err
	}
}

func (t *targetsTable) zonalSynchronous(flags ...string) func(context.Context, string) (outcome, error) {
	return func(ctx context.Context, label string) (outcome, error) {
		m, err := t.measureZonal(ctx, label, tuned(omb.Synchronous(), t.window), flags...)
		return outcome(loadgen.Number(m.PublishRate) + " a second"), err
	}
}
