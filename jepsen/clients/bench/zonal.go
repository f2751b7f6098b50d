package main

import (
	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/internal/bench/rig"
	"github.com/weirmq/weir/jepsen/clients/internal/stock"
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
	sync := tuned(omb.Synchronous(), t.window)
	syncLabel := "Zonal stores, " + omb.Synchronous().Name
	// Five windows have more than a hundred messages for the p99.
	sparse := tuned(sparseLoad(), 5*t.window)
	// The dead store stops responding, without closing a connection, when the warm-up begins.
	dead := func(s *rig.Server) (loadgen.Plan, loadgen.Driver, error) {
		s.Zonal[0].Hang()
		return sparse(s)
	}
	zonal := mems3.Zonal()
	return []target{
		{"zonal-sparse", "Zonal stores, 3 random messages a second", t.loadOn(zonal, sparse)},
		{"zonal-dead", "The same with the preferred store dead", t.loadOn(zonal, dead)},
		{"zonal-keyed", third + "librdkafka", t.loadOn(zonal, keyed)},
		{"zonal-keyed-25", third + "librdkafka, budget of 25", t.loadOn(zonal, keyed, budget25...)},
		{"zonal-steady", third + "franz-go", t.loadOn(zonal, steady)},
		{"zonal-steady-25", third + "franz-go, budget of 25", t.loadOn(zonal, steady, budget25...)},
		{"zonal-sync", syncLabel, t.loadOn(zonal, sync)},
		{"zonal-sync-no-budget", syncLabel + ", no budget", t.loadOn(zonal, sync, "--wal-budget", "none")},
	}
}
