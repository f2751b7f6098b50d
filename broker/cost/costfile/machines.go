package costfile

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/internal/config/yamlfile"
)

const (
	// machinesMax bounds the time of an estimate, which prices a day on each machine.
	machinesMax = 100
	coresMax    = 4096
)

// The keys that describe a machine, either in an item of the list or at the top of a table without one.
const (
	onDemandKey = "on-demand-per-hour"
	spotKey     = "spot-per-hour"
	networkKey  = "network-mib-per-second"
)

// readMachines reads the list of machines, or else the one machine of a table without a list. It returns the errors
// within the items, and records the others in d.
func readMachines(d *yamlfile.Document, p *cost.Prices) (err error) {
	list := d.Optional("machines")
	if !list.Present() {
		*p = p.On(readMachine(d, d.Required))
		return nil
	}
	for _, key := range []string{onDemandKey, spotKey, networkKey} {
		if v := d.Optional(key); v.Present() {
			d.Fail(v, "the table also has a list of machines; move this key into an item of that list")
		}
	}
	if list.Len() == 0 || list.Len() > machinesMax {
		d.Fail(list, fmt.Sprintf("expected a list of 1 to %d machines, found %s", machinesMax, list))
		return nil
	}
	for _, item := range list.Items() {
		entry := d.Mapping(item)
		if entry == nil {
			continue
		}
		p.Machines = append(p.Machines, readListedMachine(entry, item, p.Machines))
		err = errors.Join(err, entry.Err())
	}
	if len(p.Machines) > 0 {
		*p = p.On(p.Machines[0])
	}
	return err
}

// requiredOf is Document.Required for an item of a list, whose error says which item lacks the key.
func requiredOf(entry *yamlfile.Document, item yamlfile.Value) func(key string) yamlfile.Value {
	return func(key string) yamlfile.Value {
		v := entry.Optional(key)
		if !v.Present() {
			entry.Fail(item, "this machine has no "+key)
		}
		return v
	}
}

func readListedMachine(entry *yamlfile.Document, item yamlfile.Value, earlier []cost.Machine) cost.Machine {
	required := requiredOf(entry, item)
	name := required("name")
	m := readMachine(entry, required)
	m.Name = entry.Label(name)
	m.Cores = entry.Integer(entry.Optional("cores"), 1, coresMax)
	if memory := entry.Optional("memory-gib"); memory.Present() {
		m.MemoryGiB = entry.Number(memory, 0.25, 1e6)
	}
	switch {
	case !name.Present():
	case m.Name == "":
		entry.Fail(name, "expected a name such as m6in.large")
	case slices.ContainsFunc(earlier, func(other cost.Machine) bool { return strings.EqualFold(other.Name, m.Name) }):
		entry.Fail(name, fmt.Sprintf("%s is listed twice; give each machine its own name", name))
	}
	return m
}

func readMachine(d *yamlfile.Document, required func(key string) yamlfile.Value) (m cost.Machine) {
	before := d.Errors()
	m.OnDemand = price(d, required(onDemandKey))
	spot := required(spotKey)
	m.Spot = price(d, spot)
	if d.Errors() == before && m.Spot > m.OnDemand {
		d.Fail(spot, fmt.Sprintf("%v is above %s (%v)", m.Spot, onDemandKey, m.OnDemand))
	}
	m.Network = d.Number(required(networkKey), 1, 1e6) * (1 << 20)
	return m
}
