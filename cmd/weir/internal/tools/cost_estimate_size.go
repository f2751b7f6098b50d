package tools

import (
	"fmt"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/internal/config/sizes"
)

// applySize gives the settings of --size to the flags that the user has not set.
func (c *estimateFlags) applySize(f *pflag.FlagSet) error {
	if !f.Changed("size") {
		return nil
	}
	size, err := sizes.Named(c.size)
	if err != nil {
		return fmt.Errorf("--size %w", err)
	}
	nodeShare := c.ControllerCapacity
	if size.CapacityMiB > 0 { // the whole of its machine's network
		nodeShare = 1
	}
	for _, setting := range []struct{ flag, value string }{
		{"machine", size.Machine},
		{"zones", "3"},
		{"zone-routing", "true"},
		{"wal", server.WALOfObjects},
		{"wal-budget", size.BudgetFlag()},
		{"gather-leaders-below", fmt.Sprint(size.GatherBelowMiB << 20)},
		{"controller-capacity", fmt.Sprint(nodeShare)},
		{"volume-size", "8GiB"}, // the root volume of the template's image
	} {
		if f.Changed(setting.flag) {
			continue
		}
		if err := f.Set(setting.flag, setting.value); err != nil {
			return fmt.Errorf("--size %s: %w", size.Name, err)
		}
	}
	return nil
}

// explainSize adds to an error that it may be about a flag which --size has set.
func (c *estimateFlags) explainSize(err error) error {
	if c.size == "" {
		return err
	}
	return fmt.Errorf("%w (--size %s is a cluster on AWS in three zones, with the object WAL and zone routing, and sets "+
		"their flags; leave it out for another)", err, c.size)
}
