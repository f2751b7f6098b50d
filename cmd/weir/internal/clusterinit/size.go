package clusterinit

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/weirmq/weir/internal/config/sizes"
)

const (
	sizeHelp  = "# The cluster's size. weir init --resize rewrites these lines.\n"
	batchHelp = "# For producers: only five batches of a partition are in flight, so small ones limit its rate.\n"
)

func (c *cluster) hasSize() bool { return c.Size != "" }

func (c *cluster) chooseSize(name string) (err error) {
	if name == "" {
		return nil
	}
	c.size, err = sizes.Named(name)
	if err != nil {
		return fmt.Errorf("size %w", err)
	}
	if c.WAL != WALObject {
		return errors.New("a size sets the budget of the object WAL, so it cannot be used with --wal " + c.WAL)
	}
	c.Size = name
	return nil
}

// sizeSettings returns the last lines of a node's file.
func (c *cluster) sizeSettings() string {
	if !c.hasSize() {
		return ""
	}
	budget := cmp.Or(c.Budget, c.size.BudgetFlag())
	text := fmt.Sprintf("\n%smemory: %dMiB\nwal-budget: %s\n", sizeHelp, c.size.MemoryMiB, budget)
	if c.size.GatherBelowMiB > 0 {
		text += fmt.Sprintf("gather-leaders-below: %dMiB\n", c.size.GatherBelowMiB)
	}
	if c.size.CapacityMiB > 0 && c.hasFleet() {
		text += fmt.Sprintf("capacity: %dMiB\n", c.size.CapacityMiB)
	}
	return text
}

// javaProducerSettings returns the lines of Java's file about batching. librdkafka's default batches are large enough.
func (c *cluster) javaProducerSettings() string {
	if !c.hasSize() {
		return c.lingerSetting()
	}
	return c.lingerSetting() + batchHelp + fmt.Sprintf("batch.size=%d\nmax.request.size=%d\nbuffer.memory=%d\n",
		sizes.BatchBytes, sizes.RequestBytes, sizes.BufferBytes)
}

func (c *cluster) sizeWarnings() []string {
	if !c.hasSize() || c.Routing || oneMachine(c.nodes) {
		return nil
	}
	return []string{"the size's cost assumes zone routing; if the nodes are in several zones, turn that on"}
}
