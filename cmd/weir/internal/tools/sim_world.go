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
	load    string
}

func (f *worldFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.cluster, "cluster", false, "simulate a multi-node cluster; the same seed gives a different run")
	cmd.Flags().StringVar(&f.load, "load", "",
		"use a fixed workload: S = 3 machines, 8 clients, 500 operations per second, default faults")
}

// args are the flags for a child.
func (f *worldFlags) args() []string {
	var args []string
	if f.cluster {
		args = append(args, "--cluster")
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
