package cost

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/controller/elastic/machine"
)

// Machine is a type of instance on which a broker can run.
type Machine struct {
	Name     string  `json:"name"`
	Cores    int     `json:"cores,omitempty"`          // 0 = unknown, so that only the network limits a broker
	Network  float64 `json:"network_bytes_per_second"` // each way
	OnDemand float64 `json:"on_demand_per_hour"`
	Spot     float64 `json:"spot_per_hour"`

	MemoryGiB float64 `json:"memory_gib,omitempty"` // 0 = unknown, which counts as enough for Kafka
}

// On returns the table with weir's brokers on m. Kafka can still choose among all machines.
func (p Prices) On(m Machine) Prices {
	p.Machine, p.Cores, p.Network = m.Name, m.Cores, m.Network
	p.OnDemand, p.Spot = m.OnDemand, m.Spot
	return p
}

// OnNamed is On for one of Machines, whose name may have any case.
func (p Prices) OnNamed(name string) (Prices, error) {
	if len(p.Machines) == 0 {
		return p, fmt.Errorf("%.60q: the price table has no list of machines; `weir cost prices usd` shows one", name)
	}
	var names []string
	for _, m := range p.Machines {
		if strings.EqualFold(m.Name, name) {
			return p.On(m), nil
		}
		names = append(names, m.Name)
	}
	return p, fmt.Errorf("%.60q is not in the price table; choose one of %s", name, strings.Join(names, ", "))
}

// OnCheapest is On for the machine that gives weir the lowest estimate for a day of w.
func (p Prices) OnCheapest(w Workload, d Deployment) Prices {
	return p.cheapest(func(on Prices) float64 { return on.Bill(Estimate(w, d, on.Capacity()).Usage, FinalBytes).Total })
}

// cheapest returns the table on the first of the machines with the lowest total.
func (p Prices) cheapest(total func(Prices) float64) Prices {
	if len(p.Machines) == 0 {
		return p
	}
	return p.On(slices.MinFunc(p.Machines, func(a, b Machine) int { return cmp.Compare(total(p.On(a)), total(p.On(b))) }))
}

// Capacity returns the bytes per second that one of weir's brokers can send, as its network and its cores allow.
func (p Prices) Capacity() float64 {
	if p.Cores == 0 {
		return p.Network
	}
	return float64(machine.Type{Cores: p.Cores, Bandwidth: int64(p.Network)}.Capacity())
}

// DescribeMachine says in whole sentences on what a running cluster is priced.
func (p Prices) DescribeMachine() string {
	if p.Machine == "" {
		return "Each node is priced as one instance of the price table."
	}
	return fmt.Sprintf("Each broker is priced as one %s. If yours differ, start the servers with --machine.", p.Machine)
}
