package tools

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirmq/weir/sim/cluster"
	"github.com/weirmq/weir/sim/run"
	"github.com/weirmq/weir/sim/workload"
)

// worldFlags say which worlds the seeds are of.
type worldFlags struct {
	cluster bool
	core    bool
	load    string
}

func (f *worldFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.cluster, "cluster", false, "simulate a multi-node cluster; the same seed gives a different run")
	cmd.Flags().BoolVar(&f.core, "core", false,
		"simulate a cluster with only the log, groups and transactions, under constant moves and losses of brokers")
	cmd.Flags().StringVar(&f.load, "load", "",
		"use a fixed workload: S = 3 machines, 8 clients, 500 operations per second, default faults")
}

// args are the flags for a child.
func (f *worldFlags) args() []string {
	var args []string
	if f.cluster {
		args = append(args, "--cluster")
	}
	if f.core {
		args = append(args, "--core")
	}
	if f.load != "" {
		args = append(args, "--load", f.load)
	}
	return args
}

// run is what runs a seed.
func (f *worldFlags) run() (run.Func, error) {
	switch {
	case f.load != "" && f.load != "S":
		return nil, fmt.Errorf("--load %s: unknown load; the only one is S", f.load)
	case f.load != "" && f.cluster:
		return nil, errors.New("--load S and --cluster are mutually exclusive: load S is single-node")
	case f.core && (f.cluster || f.load != ""):
		return nil, errors.New("--core cannot be used with --cluster or --load: a core seed draws a cluster of its own")
	case f.core:
		return cluster.RunCore, nil
	case f.load != "":
		return func(o workload.Options) *workload.Result {
			s := workload.LoadS()
			o.Settings = &s
			return workload.Run(o)
		}, nil
	case f.cluster:
		return cluster.Run, nil
	}
	return workload.Run, nil
}

// draw returns the settings of a standalone or a cluster seed.
func (f *worldFlags) draw(seed uint64) workload.Settings {
	if f.cluster {
		return cluster.Draw(seed)
	}
	return workload.Draw(seed)
}
