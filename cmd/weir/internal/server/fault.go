package server

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/filestore"
)

// machineName is the server's name in logs and in the targets of fault plans.
const machineName = "weir"

// serverVolumes are the directories under --data, by the names that a plan's targets have for them, and the volumes of
// all WALs that a node of a cluster has.
var serverVolumes = []string{"node", "meta", "wal", "store", "cluster"}

// checkFaults refuses a plan without the word that says it is meant.
func (c *serverConfig) checkFaults() error {
	if c.FaultPlan != "" && !c.AllowFaults {
		return errors.New("--fault-plan injects failures into this server; add --allow-faults to confirm")
	}
	return nil
}

// readPlan reads the plan of --fault-plan and says what of it this server cannot carry out.
func (c *serverConfig) readPlan() (fault.Plan, error) {
	if c.FaultPlan == "" {
		return nil, nil
	}
	raw, err := os.ReadFile(c.FaultPlan)
	if err != nil {
		return nil, fmt.Errorf("read the fault plan: %w", err)
	}
	plan, err := fault.Parse(string(raw))
	var wrong *fault.SyntaxError
	switch {
	case errors.As(err, &wrong):
		return nil, fmt.Errorf("--fault-plan %s line %d, column %d: %s", c.FaultPlan, wrong.Line, wrong.Column, wrong.Text)
	case err != nil:
		return nil, fmt.Errorf("--fault-plan %s: %w", c.FaultPlan, err)
	case len(plan) == 0:
		return nil, fmt.Errorf("--fault-plan %s has no steps; see docs/reference/fault-plan.md", c.FaultPlan)
	}
	var unsuited *fault.UnsuitedError
	if errors.As(fault.CheckReal(plan, machineName), &unsuited) {
		return nil, fmt.Errorf("--fault-plan %s line %d: %s", c.FaultPlan, fault.LineOf(string(raw), unsuited.Steps[0]),
			unsuited.Text)
	}
	for _, s := range plan {
		target, _ := s.Call()
		volume, onVolume := strings.CutPrefix(target, machineName+":")
		if onVolume && !slices.Contains(serverVolumes, volume) {
			return nil, fmt.Errorf("--fault-plan %s line %d: unknown volume %s; the volumes are %s:%s",
				c.FaultPlan, fault.LineOf(string(raw), s), s.Target, machineName, strings.Join(serverVolumes, ", "+machineName+":"))
		}
	}
	return plan, nil
}

// underPlan returns the injector of plan on h, nil if there is no plan, and warns of it on w.
func (c *serverConfig) underPlan(h host.Host, plan fault.Plan, w io.Writer) (*fault.Injector, error) {
	if plan == nil {
		return nil, nil
	}
	var kinds []string
	for _, s := range plan {
		if id := s.Kind.String(); !slices.Contains(kinds, id) {
			kinds = append(kinds, id)
		}
	}
	fmt.Fprintf(w, "WARNING: fault injection is enabled: plan %s, steps: %d (%s). Never use it on data that you need.\n",
		c.FaultPlan, len(plan), strings.Join(kinds, ", "))
	return fault.NewInjector(h, plan, machineName)
}

// tellFaults says which faults have struck, and which steps have not come to their turn.
func tellFaults(i *fault.Injector, w io.Writer) {
	if i == nil {
		return
	}
	var struck []string
	for _, n := range i.Fired() {
		struck = append(struck, fmt.Sprintf("%s %d", n.Kind, n.Fired))
	}
	fmt.Fprintf(w, "fault plan: injected: %s\n", nothing(struck))
	const shown = 10
	left := i.Unfired()
	if len(left) > shown {
		fmt.Fprintf(w, "fault plan: %s did not fire, starting with:\n", cli.Count(len(left), "step", "steps"))
		left = left[:shown]
	} else if len(left) > 0 {
		fmt.Fprintln(w, "fault plan: steps that did not fire:")
	}
	fmt.Fprint(w, left)
}

func nothing(list []string) string {
	if len(list) == 0 {
		return "nothing"
	}
	return strings.Join(list, ", ")
}

// openStoreUnder opens the object store as i lets it be seen; without i the node opens the embedded one itself.
func (c *serverConfig) openStoreUnder(h host.Host, i *fault.Injector) (objectstore.Store, error) {
	store, err := c.openStore(h)
	if err != nil || i == nil {
		return store, err
	}
	if store == nil {
		if store, err = cli.OnHost(h, func(sc *host.Scope) (objectstore.Store, error) {
			return c.openEmbedded(sc, h)
		}); err != nil {
			return nil, err
		}
	}
	return i.Store(store), nil
}

// openEmbedded opens the embedded object store as the node would.
func (c *serverConfig) openEmbedded(sc *host.Scope, h host.Host) (objectstore.Store, error) {
	vol, err := h.Disk().Volume(sc, "store")
	if err != nil {
		return nil, fmt.Errorf("open the embedded object store: %w", err)
	}
	return filestore.New(h, vol, "objects", filepath.Join(c.Data, "store"))
}
