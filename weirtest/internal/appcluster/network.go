package appcluster

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/sim"
)

// nowhere is the name of no machine, so a dial to it gets no response.
const nowhere = "nowhere"

// bootstrapHost is a name that follows a broker to its replacement, as a record in DNS or a load balancer does.
func bootstrapHost(place int) string { return fmt.Sprint("bootstrap", place+1, Domain) }

// Hosts returns the names with which an application is configured, one for each broker. Kafka's clients then learn the
// names of the machines, which a replacement need not keep. Any goroutine may call it.
func (c *Cluster) Hosts() []string {
	hosts := make([]string, c.cfg.Brokers)
	for place := range hosts {
		hosts[place] = bootstrapHost(place)
	}
	return hosts
}

// Resolve returns the machine that a name of Hosts or of a broker leads to, and whether it is such a name.
func (c *Cluster) Resolve(name string) (machine string, isKnown bool) {
	for _, m := range c.members {
		isCurrent := c.brokers[m.place] == m
		switch {
		case name != m.Name() && (!isCurrent || name != bootstrapHost(m.place)):
		case m.Alive():
			return m.Name(), true
		default:
			return nowhere, true
		}
	}
	return "", false
}

// brokerOn returns the broker that runs or ran on a machine.
func (c *Cluster) brokerOn(machine *sim.Machine) *member {
	return c.members[slices.IndexFunc(c.members, func(m *member) bool { return m.Machine == machine })]
}

// Isolate drops every packet between a machine of the application and all brokers, also those that start later.
func (c *Cluster) Isolate(machine string) {
	c.isolated = append(c.isolated, machine)
	for _, m := range c.brokers {
		c.World.Partition([]string{machine}, []string{m.Name()})
	}
}

// Reconnect undoes one call of Isolate.
func (c *Cluster) Reconnect(machine string) {
	i := slices.Index(c.isolated, machine)
	c.isolated = slices.Delete(c.isolated, i, i+1)
	if slices.Contains(c.isolated, machine) {
		return
	}
	for _, m := range c.members {
		c.World.Unblock(machine, m.Name())
		c.World.Unblock(m.Name(), machine)
	}
}
