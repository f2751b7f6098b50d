package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/internal/bench/loadgen"
	"github.com/weirmq/weir/internal/bench/mems3"
	"github.com/weirmq/weir/internal/bench/omb"
	"github.com/weirmq/weir/internal/bench/rig"
)

// objectWALWindows is the length of a run, in multiples of --window.
const objectWALWindows = 8

// objectWALLoads are the loads on which the commit policies differ. make figures-object-wal has those at full
// speed.
func objectWALLoads() []omb.TunedLoad {
	return []omb.TunedLoad{oneInFlight(), {
		Name: "5,000 x 1 KiB a second, end to end", Size: 1024, Partitions: 16, Producers: 1,
		Rate: loadgen.FixedRate(5000), Consumed: true,
	}}
}

// runObjectWALProfile runs and prints the object WAL's cases that o selects, each on a store and a server of its own.
func runObjectWALProfile(o options, dir string) (err error) {
	var weir string
	for _, load := range objectWALLoads() {
		for _, policy := range []string{"adaptive", "immediate"} {
			name := fmt.Sprintf("delayed store, object WAL, %s, %s", load.Name, policy)
			if !strings.Contains(name, o.only) {
				continue
			}
			if weir == "" {
				if weir, err = build(dir, "./cmd/weir"); err != nil {
					return err
				}
				fmt.Printf("\nThe object WAL on the %s store.\n\n", mems3.Constant().Name)
				fmt.Print(loadgen.Header(append([]string{"Load", "Policy"}, rig.Columns()...)...))
			}
			m, err := measureObjectWAL(o, load, rig.Spec{
				Binary: weir, Dir: dir, Latency: mems3.Constant(),
				Flags: slices.Concat([]string{"--wal-commit", policy}, strings.Fields(o.weir)),
			})
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Print(loadgen.Row(append([]string{load.Name, "`" + policy + "`"}, m.Cells(load.Size)...)...))
		}
	}
	return nil
}

func measureObjectWAL(o options, load omb.TunedLoad, spec rig.Spec) (rig.Measurement, error) {
	server, err := rig.Start(spec)
	if err != nil {
		return rig.Measurement{}, err
	}
	defer server.Close()
	plan, driver, err := load.On(omb.Target{Addr: server.Kafka}, objectWALWindows*o.window)
	if err != nil {
		return rig.Measurement{}, err
	}
	m, err := server.Measure(context.Background(), plan, driver)
	return m, errors.Join(err, m.Err())
}
